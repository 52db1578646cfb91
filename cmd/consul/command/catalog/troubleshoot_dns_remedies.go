package catalog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	maxRules       = 5               // that a remedy lists
	suggestTimeout = 3 * time.Second // for all requests that look for a similar name
)

// remedyByCause holds the remedy for a name without records, if no similar name exists. DOMAIN stands for the agent's domain,
// and NAME for the name of the query.
var remedyByCause = map[messages.DNSCause]string{
	messages.DNSInvalidName:       "Use a name such as SERVICE.service.DOMAIN, TAG.SERVICE.service.DOMAIN or NODE.node.DOMAIN.",
	messages.DNSOutsideDomain:     "A service's name is SERVICE.service.DOMAIN. Names in other domains need the setting recursors.",
	messages.DNSUnavailable:       "Run `consul status` for the cause and the remedy.",
	messages.DNSUnknownDatacenter: "A service's name is SERVICE.service.DOMAIN. `consul catalog datacenters` lists the datacenters that can precede the domain.",
	messages.DNSUnknownService:    "Register the service, or start its agent. If you have, `consul status` shows why it is not in the catalog.",
	messages.DNSUnknownNode:       "Start the node's agent. `consul catalog nodes` lists the nodes that your token can read.",
	messages.DNSUnknownAddress:    "`consul catalog nodes` lists the addresses of the nodes.",
	messages.DNSUnknownQuery:      "Create the query. GET /v1/query lists the prepared queries.",
	messages.DNSEmptyQuery:        "GET /v1/query/NAME/explain shows the query's service and conditions. Run this command for that service.",
	messages.DNSNotInMesh:         "Register a sidecar proxy for the service, or add it to the gateway's config entry.",
	messages.DNSNoTag:             "Query a tag that an instance has, or add the tag to the service's registration.",
	messages.DNSNoPort:            "Query a port that an instance has, or add it to Ports in the service's registration.",
	messages.DNSNoRecords:         "Query another record type, with -type.",
}

// dnsRemedies returns what to do about missing instances.
func dnsRemedies(agent *api.Client, e *messages.DNSExplanation) []string {
	remedies := []string{}
	if !e.Listening {
		remedies = append(remedies, "This agent has no DNS port. Set ports.dns, and restart it.")
	}
	hidden := e.HiddenThere || len(e.Lacks) > 0
	switch {
	case hidden && e.Anonymous:
		remedies = append(remedies, "DNS uses the anonymous token. Create a token with `consul acl token create -templated-policy=builtin/dns`, "+
			"and set it as acl.tokens.dns on every agent.")
	case len(e.Lacks) > 0:
		var rules []string
		for _, p := range e.Lacks[:min(len(e.Lacks), maxRules)] {
			rules = append(rules, cli.RuleFor(p.Resource, "read", p.Name))
		}
		if len(e.Lacks) > maxRules {
			rules = append(rules, fmt.Sprintf("and %d more", len(e.Lacks)-maxRules))
		}
		remedies = append(remedies, "In the DNS token's policy (agent-dns in a secure cluster), remove any deny rule for these names, or else add: "+
			strings.Join(rules, " "))
	case hidden:
		remedies = append(remedies, "The agent's DNS token (acl.tokens.dns) must be a global token that can read the service and its nodes there. "+
			"For a peer, it must read all services and nodes.")
	}
	onlyHidden := hidden && (len(e.Instances) > 0 || e.Lookup.Kind != "service") && e.Cause != messages.DNSUnhealthy
	if e.Cause != "" && !onlyHidden {
		remedies = append(remedies, remedyForCause(agent, e))
	}
	if e.Error != "" && e.Cause != messages.DNSUnavailable {
		remedies = append(remedies, remedyByCause[messages.DNSUnavailable])
	}
	return remedies
}

// notFoundCauses are the causes that data which is hidden from the caller can also have.
var notFoundCauses = []messages.DNSCause{
	messages.DNSUnknownService, messages.DNSUnknownNode, messages.DNSUnknownAddress, messages.DNSNotInMesh, messages.DNSEmptyQuery, messages.DNSNoTag,
}

// remedyForCause returns the most specific remedy for an empty response.
func remedyForCause(agent *api.Client, e *messages.DNSExplanation) string {
	remedy := strings.NewReplacer("DOMAIN", strings.TrimSuffix(e.Domain, "."), "NAME", e.Lookup.Name).Replace(remedyByCause[e.Cause])
	notFound := len(e.Instances) == 0 && slices.Contains(notFoundCauses, e.Cause)
	switch isPeer := e.Lookup.Peer != ""; {
	case notFound && e.Withheld:
		remedy = "Run this command with a token that has service:read and node:read for the name, and for its proxies."
		if isPeer || e.Cause != messages.DNSUnknownNode { // for a node, only the rule for its name is known
			return remedy
		}
	case isPeer && notFound:
		return "Check the peer's name with `consul peering list`, and that the peer exports the service."
	case isPeer && e.Cause == messages.DNSUnhealthy:
		return "Repair the checks, or end the maintenance, in the peer's cluster."
	case isPeer && e.Cause == messages.DNSNoTag: // the catalog does not list a peer's names
		return cmp.Or(suggestTag(e), remedy)
	}
	ctx, cancel := context.WithTimeout(context.Background(), suggestTimeout)
	defer cancel()
	return cmp.Or(suggest(ctx, agent, e), remedy)
}

// suggest looks for a specific remedy, such as the name that the user may have meant. It ignores errors, because the general remedy still applies.
func suggest(ctx context.Context, agent *api.Client, e *messages.DNSExplanation) string {
	l, catalog := e.Lookup, agent.Catalog()
	in := func(datacenter string) *api.QueryOptions {
		return (&api.QueryOptions{Datacenter: datacenter, AllowStale: true}).WithContext(ctx)
	}
	var names []string
	switch e.Cause {
	case messages.DNSUnknownDatacenter:
		names, _ = catalog.Datacenters()
		return didYouMean("datacenter", l.Datacenter, names)
	case messages.DNSUnknownNode:
		nodes, _, _ := catalog.Nodes(in(l.Datacenter))
		for _, n := range nodes {
			names = append(names, n.Node)
		}
		return didYouMean("node", l.Name, names)
	case messages.DNSUnknownQuery:
		queries, _, _ := agent.PreparedQuery().List(in(l.Datacenter))
		for _, q := range queries {
			names = append(names, q.Name)
		}
		return didYouMean("query", l.Name, names)
	case messages.DNSUnhealthy:
		health := strings.TrimSuffix("consul health -datacenter="+l.Datacenter, " -datacenter=") + " " + statusrpc.ShellWord(l.Name)
		return cmp.Or(endMaintenance(e.Instances), "Fix the failing checks. `"+health+"` shows their output.")
	case messages.DNSNoTag, messages.DNSUnknownService:
		return suggestService(e, catalog, in)
	default:
		return ""
	}
}

// suggestService looks for the service that a name may have meant. in returns the options for a datacenter.
func suggestService(e *messages.DNSExplanation, catalog *api.Catalog, in func(string) *api.QueryOptions) string {
	l := e.Lookup
	servicesIn := func(datacenter string) []string {
		services, _, _ := catalog.Services(in(datacenter))
		return slices.Sorted(maps.Keys(services))
	}
	names := servicesIn(l.Datacenter)
	if len(l.Tags) > 0 {
		whole := l.Tags[0] + "." + l.Name
		for _, name := range names {
			if lower := strings.ToLower(name); strings.Contains(name, ".") && (whole == lower || strings.HasSuffix(whole, "."+lower)) {
				return "The service " + name + " has a dot in its name, so DNS reads a part of it as a tag. Register it under a name without dots."
			}
		}
	}
	switch {
	case len(e.Instances) > 0:
		return suggestTag(e)
	case hasName(names, l.Name):
		return "The service is registered, but your token cannot read its nodes. Run this command with a token that has node:read."
	case len(l.Tags) == 1 && hasName(names, l.Tags[0]) && !strings.Contains(e.Name, ".tag."):
		if labels := strings.SplitN(e.Name, ".", 3); len(labels) == 3 {
			return "The service and the tag are swapped. Query " + labels[1] + "." + labels[0] + "." + labels[2]
		}
	}
	datacenters, _ := catalog.Datacenters()
	for _, datacenter := range datacenters {
		if datacenter != l.Datacenter && hasName(servicesIn(datacenter), l.Name) {
			return fmt.Sprintf("The service is in %s. Query %s.service.%[1]s.%[3]s", datacenter, l.Name, e.Domain)
		}
	}
	return didYouMean("service", l.Name, names)
}

func suggestTag(e *messages.DNSExplanation) string {
	tag := strings.Join(e.Lookup.Tags, ".")
	if len(tag) <= len("v10") { // more likely another version than a typo
		return ""
	}
	var tags []string
	for _, inst := range e.Instances {
		tags = append(tags, inst.Tags...)
	}
	return didYouMean("tag", tag, tags)
}

// endMaintenance returns the command that ends the first maintenance that keeps an instance out of the response, or "".
func endMaintenance(instances []messages.DNSInstance) string {
	for _, inst := range instances {
		switch {
		case inst.Check == wire.NodeMaint:
			return "To end the maintenance, run on " + inst.Node + ": consul maint -disable"
		case strings.HasPrefix(inst.Check, wire.ServiceMaintPrefix):
			return "To end the maintenance, run on " + inst.Node + ": consul maint -disable -service=" + statusrpc.ShellWord(inst.ID)
		}
	}
	return ""
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return identity.Equal(name, other) })
}

func didYouMean(what, name string, known []string) string {
	if similar := nearest.Word(name, known); similar != "" && !strings.EqualFold(similar, name) {
		return "Did you mean the " + what + " " + similar + "?"
	}
	return ""
}
