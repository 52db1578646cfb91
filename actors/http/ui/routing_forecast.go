package ui

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
)

// forecast says what will happen to a service's traffic after a change.
type forecast struct {
	Text     string
	Doubtful bool     // some requests will fail or fail over, or the chain is unknown
	routes   []*route // nil: the chain is unknown or invalid
}

// forecast compiles a service's discovery chain as the servers will after the change, and describes it.
func (p *proposedEntries) forecast(service string) forecast {
	compiled, err := discoverychain.Compile(p.find, discoverychain.Request{Service: service, Datacenter: p.r.Datacenter()})
	switch {
	case p.unknown != nil:
		return forecast{Text: "The effect on the traffic is unknown, because some config entries of " + service + "'s discovery chain cannot be read.", Doubtful: true}
	case err != nil:
		return forecast{Text: "The servers reject a change that makes a discovery chain invalid, and afterwards " + err.Error() + ".", Doubtful: true}
	}
	c := new(discoveryChain)
	body, _ := json.Marshal(compiled) // the page's types decode the API's form of a chain
	_ = json.Unmarshal(body, c)
	p.r.countTargets(c, service)
	f := forecast{routes: slices.DeleteFunc(c.routes(), func(r *route) bool { return r.ShadowedBy > 0 })}
	var sentences []string
	for i, r := range f.routes {
		var shares []string
		for _, s := range r.Shares {
			if s.Weight > 0 {
				shares = append(shares, p.describe(s))
				f.Doubtful = f.Doubtful || s.Target.Down()
			}
		}
		which := "Requests that match route " + fmt.Sprint(r.Number)
		if i == len(f.routes)-1 {
			if which = "All other requests"; i == 0 {
				which = "All mesh traffic for " + service
			}
		}
		sentences = append(sentences, which+" will go to "+strings.Join(shares, ", and to ")+".")
	}
	f.Text = strings.Join(sentences, " ")
	return f
}

// describe names a target with its share of the requests, and says whether they will succeed.
func (p *proposedEntries) describe(s *portion) string {
	t := s.Target
	text := t.Title
	if resolver := discoverychain.Entries(p.find).Resolver(t.Service); t.ServiceSubset == "" && t.Peer == "" && resolver != nil && len(resolver.Subsets) > 0 {
		text = "all instances of " + text + ", whatever their subset"
	}
	if s.Weight < 100 {
		text += fmt.Sprintf(" with %v %%", s.Weight)
	}
	switch spare := t.Spare(); {
	case t.External:
		return text + " (outside the mesh)"
	case t.Health == nil:
		return text + " (its health is unknown)"
	case spare != nil:
		return text + " (no healthy instance: this traffic will fail over to " + spare.Title + ")"
	case t.Down():
		return text + " (no healthy instance: this traffic will fail)"
	default:
		return fmt.Sprintf("%s (%d of %s healthy)", text, t.Health.Good(), count(t.Health.Instances, "instance"))
	}
}

// deletionEffect says what will happen to the traffic without a config entry.
func (r *pageRequest) deletionEffect(kind entryKind, name string) string {
	const unknown = "The effect on the traffic is unknown."
	after := r.proposedEntries().with(kind.Name, name, nil)
	switch kind.Name {
	case api.ServiceRouter, api.ServiceSplitter, api.ServiceResolver:
		return after.forecast(name).Text
	case api.ServiceDefaults:
		if protocol := discoverychain.Entries(after.find).Protocol(name); after.unknown == nil {
			return name + " will have the protocol " + protocol + ", and lose its other settings. " + unknown
		}
	case api.ServiceIntentions:
		return "All intentions for the destination " + name + " are also deleted. The remaining intentions or the default policy will then decide who may connect."
	case api.ExportedServices:
		return "No service will be exported any longer, so all calls from peers will fail."
	case api.IngressGateway, api.APIGateway:
		return "The gateway " + name + " will close all its listeners, so all traffic through it will fail."
	case api.TerminatingGateway:
		return "The gateway " + name + " will no longer lead to its services. Calls to them will fail, unless another gateway or a sidecar serves them."
	case api.HTTPRoute, api.TCPRoute:
		return "The gateways will stop serving this route. Its traffic will fail, unless another route matches it."
	case api.InlineCertificate, api.FileSystemCertificate:
		return "An API gateway listener that names this certificate will reject all connections on its port."
	}
	return "Its settings will no longer apply. " + unknown
}
