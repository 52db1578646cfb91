// Package intentionaudit compares the measured traffic with the intentions, to prepare the switch from default allow to default deny.
// `consul intention audit` and the web interface both show its Report, and create the missing intentions with its Write.
//
// "Default deny" means either default_intention_policy = "deny" or the intention "* => * (deny)", which replaces any "* => * (allow)".
// The Report is valid for both. The package does no I/O.
package intentionaudit

import (
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// Window is the window to request for Input.Traffic. The leader lists all pairs in any case, but Prometheus only those in the window.
const Window = time.Hour

// Input is the state of one datacenter, as the HTTP API returns it.
type Input struct {
	Traffic    telemetry.Summary
	Intentions []*wire.Intention // sorted as by wire.Intentions
	Mesh       wire.MeshMap
	Routing    []wire.ConfigEntry // see ReadRouting
	Exported   api.ExportedServicesConfigEntry
	Federated  bool // other datacenters share the intentions
	Exports    bool // services are exported to cluster peers, or may be
	Filtered   bool // ACLs may have hidden some of the above
}

// Report is the result of an audit. Its JSON form is the output of `consul intention audit -format=json`.
type Report struct {
	Since, Now    time.Time // the period with data
	DefaultPolicy string    // "allow" or "deny", on the servers
	WildcardDeny  bool      // the intention "* => * (deny)" exists

	Proxies, Reporting int
	Coverage           []telemetry.Coverage
	Warnings           []string // reasons why the lists may be incomplete

	Covered int       // the number of seen connections that default deny does not affect
	Missing []Finding // seen or needed connections that default deny would break, and that Write can allow
	Review  []Finding // seen or needed connections that default deny may break, and that need a decision
	Denied  []Finding // seen or needed connections that are denied already
	Idle    []Finding // configured upstreams without an intention and without seen traffic
	Unused  []Finding // allow and L7 intentions that decided no connection, although the proxies report
	NoData  []Finding // allow and L7 intentions whose use is not measured
}

// Connection is a source and a destination, as intentions name them. It has no datacenter, because intentions apply in all of them.
type Connection struct {
	Source      string
	SourcePeer  string `json:",omitempty"`
	Destination string
}

// From returns the source, with its peer.
func (c Connection) From() wire.IntentionSource {
	return wire.IntentionSource{Peer: c.SourcePeer, Name: c.Source}
}

// String returns "web => db".
func (c Connection) String() string { return c.From().String() + " => " + c.Destination }

// Finding is one entry of a Report.
type Finding struct {
	Connection
	LastSeen   time.Time `json:",omitzero"`
	CallerOnly bool      `json:",omitempty"` // the destination's proxies did not confirm the traffic
	Via        string    `json:",omitempty"` // the name whose discovery chain needs the connection, if no working traffic was seen
	Note       string    `json:",omitempty"`
}

// Section is one list of a Report, with the text that introduces it.
type Section struct {
	Title, About string
	Findings     []Finding
}

// HasTimes reports whether any of the findings was seen.
func (s Section) HasTimes() bool {
	return slices.ContainsFunc(s.Findings, func(f Finding) bool { return !f.LastSeen.IsZero() })
}

// MissingSection returns the connections that need an intention.
func (r *Report) MissingSection() Section {
	about := "These connections were seen, and default deny would break them."
	if r.unseen() > 0 {
		about = "These connections were seen or are needed for routing, and default deny would break them."
	}
	return Section{"Missing intentions", about, r.Missing}
}

// unseen returns the number of missing intentions that come from discovery chains.
func (r *Report) unseen() (n int) {
	for _, f := range r.Missing {
		if f.Via != "" {
			n++
		}
	}
	return n
}

// OtherSections returns the remaining lists that are not empty, most urgent first.
func (r *Report) OtherSections() (sections []Section) {
	for _, s := range []Section{
		{"Manual review", "Default deny may break these connections, but a plain allow intention may not be the fix.", r.Review},
		{"Idle upstreams", "These upstreams have no intention and no seen traffic. Create an intention if they are needed.", r.Idle},
		{"Denied connections", "These connections are denied already. No intention is proposed for them.", r.Denied},
		{"Unused intentions", "No connection used these intentions while the proxies reported.", r.Unused},
		{"Intentions without data", "These intentions may be in use.", r.NoData},
	} {
		if len(s.Findings) > 0 {
			sections = append(sections, s)
		}
	}
	return sections
}

// Policy describes what happens to a connection that has no intention of its own.
func (r *Report) Policy() string {
	if r.WildcardDeny && r.DefaultPolicy == allow {
		return "allow, but the intention * => * denies local services"
	}
	return r.DefaultPolicy
}

// Period returns the length of the period with data.
func (r *Report) Period() string { return duration(r.Now.Sub(r.Since)) }

// Conclusion sums up the report in a sentence or two.
func (r *Report) Conclusion() string {
	switch unseen := r.unseen(); {
	case unseen > 0 && unseen == len(r.Missing):
		return "Default deny would break " + plural.Count(unseen, "connection") + " that routing needs."
	case unseen > 0:
		return "Default deny would break " + plural.Count(len(r.Missing)-unseen, "seen connection") + ", and " + plural.Count(unseen, "connection") + " that routing needs."
	case len(r.Missing) > 0:
		return "Default deny would break " + plural.Count(len(r.Missing), "seen connection") + "."
	case len(r.Review) > 0:
		return "Review " + plural.Count(len(r.Review), "connection") + " before you switch to default deny."
	case r.Covered == 0:
		return "No allowed traffic was seen, so the effect of default deny is unknown."
	default:
		return "Intentions cover all allowed traffic that was seen (" + plural.Count(r.Covered, "connection") + ")."
	}
}

// Connections returns the connections of some findings.
func Connections(findings []Finding) []Connection {
	all := make([]Connection, len(findings))
	for i, f := range findings {
		all[i] = f.Connection
	}
	return all
}
