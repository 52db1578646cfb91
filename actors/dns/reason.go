package dns

import (
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// reason says why a response has no answers. Every DNS client can read the text, so it uses only the question and the data that the DNS
// token may read, and never quotes an error.
type reason struct {
	cause messages.DNSCause
	text  string
}

var (
	invalidName = reason{messages.DNSInvalidName, "the name has no known form, such as NAME.service or NAME.node"}
	noTransfers = reason{messages.DNSNoRecords, "zone transfers are not supported"}
	onlySRV     = reason{messages.DNSNoRecords, "a name with underscores has only SRV records"}
	noCatalog   = reason{messages.DNSUnavailable, "the agent has not loaded the catalog"}
	noToken     = reason{messages.DNSUnavailable, "the agent's DNS token is invalid, or cannot be checked"}
	noRecursors = reason{messages.DNSOutsideDomain, "the name is outside the agent's domain, and the agent has no recursors"}
	noRecursion = reason{messages.DNSOutsideDomain, "the name is outside the agent's domain, and recursion is only for local networks"}
	noRecursor  = reason{messages.DNSOutsideDomain, "the name is outside the agent's domain, and the recursors have failed or are busy"}
)

// serverFailure returns SERVFAIL.
func serverFailure(why reason) *response { return &response{rcode: dns.RcodeServerFailure, why: why} }

// addReason adds an Extended DNS Error (RFC 8914) to a complete message, if the client uses EDNS and the message still fits.
func addReason(m *dns.Msg, why reason, size int) *dns.Msg {
	opt := m.IsEdns0()
	if why.text == "" || opt == nil {
		return m
	}
	opt.Option = append(opt.Option, &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeOther, ExtraText: why.text})
	if !fits(m, size) {
		opt.Option = opt.Option[:len(opt.Option)-1]
	}
	return m
}

// shown returns a name from a question as valid UTF-8 without control characters.
func shown(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return strconv.QuoteToASCII(name)
	}
	return name
}

// place returns the words for the datacenter or peer that a name includes.
func (l lookup) place() string {
	switch {
	case l.peer != "":
		return " at the peer " + shown(l.peer)
	case l.datacenter != "":
		return " in " + shown(l.datacenter)
	default:
		return ""
	}
}

// tagWords returns "the tag v1", or "the tags v1 and v2".
func (l lookup) tagWords() string {
	if l.moreTags == "" {
		return "the tag " + shown(l.tag)
	}
	tags := l.appendTags(nil)
	for i, tag := range tags {
		tags[i] = shown(tag)
	}
	if len(tags) == 1 {
		return "the tag " + tags[0]
	}
	return "the tags " + strings.Join(tags, " and ")
}

// whyRefused is the reason for a query outside the zone that is not forwarded.
func whyRefused(qtype uint16, set *settings) reason {
	switch {
	case isTransfer(qtype):
		return noTransfers
	case len(set.Recursors) == 0:
		return noRecursors
	default:
		return noRecursion
	}
}

func noRecords(qtype uint16) reason {
	return reason{messages.DNSNoRecords, "the name has no " + dns.Type(qtype).String() + " records"}
}

func lookupFailed(l lookup) reason {
	return reason{messages.DNSUnavailable, "the request to the servers" + lookup{datacenter: l.datacenter}.place() + " has failed"}
}

func unknownDatacenter(l lookup) reason {
	return reason{messages.DNSUnknownDatacenter, "no datacenter named " + shown(l.datacenter)}
}

// unknown is the reason for a lookup that finds nothing under its name.
func unknown(l lookup) reason {
	cause, what := messages.DNSNotInMesh, ""
	switch l.kind {
	case kindNode:
		cause, what = messages.DNSUnknownNode, "no node named "
	case kindQuery:
		cause, what = messages.DNSUnknownQuery, "no prepared query named "
	case kindConnect:
		what = "no proxy for a service named "
	case kindIngress:
		what = "no ingress gateway for a service named "
	case kindAPIGateway:
		what = "no API gateway for a service named "
	case kindVirtual:
		what, l.datacenter = "no virtual IP for a service named ", ""
	default:
		cause, what = messages.DNSUnknownService, "no service named "
	}
	if l.tag != "" { // perhaps the first part of a name with dots
		return reason{cause, what + shown(l.name) + l.place() + "; " + shown(l.tag) + " is read as a tag"}
	}
	return reason{cause, what + shown(l.name) + l.place()}
}

// stateWords describe the instances that DNS does not return, by their state from servicehealth.StateOf.
var stateWords = map[string]string{
	wire.HealthCritical: "critical",
	wire.HealthMaint:    "in maintenance",
	wire.HealthWarning:  "in the warning state (only_passing)",
}

// unhealthy is the reason for a lookup that finds only unhealthy instances.
func unhealthy(l lookup, instances wire.CheckServiceNodes) reason {
	states := make([]string, 0, 3)
	for i := range instances {
		if word := stateWords[servicehealth.StateOf(instances[i].Checks)]; !slices.Contains(states, word) {
			states = append(states, word)
		}
	}
	slices.Sort(states)
	subject, verb := "the only instance", " is "
	if len(instances) > 1 {
		subject, verb = "all "+strconv.Itoa(len(instances))+" instances", " are "
	}
	if l.hasTags() {
		subject += " with " + l.tagWords()
	}
	return reason{messages.DNSUnhealthy, subject + verb + strings.Join(states, " or ")}
}
