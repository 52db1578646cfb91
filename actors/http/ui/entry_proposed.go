package ui

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/mesh/intentionaudit"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// maxProposed limits the config entries that a page reads to compile discovery chains. A service takes up to four reads.
const maxProposed = 200

var errTooManyEntries = errors.New("too many config entries")

// proposedEntries holds the config entries as they would be after a change. Unchanged entries are read on demand.
type proposedEntries struct {
	r       *pageRequest
	known   map[string]wire.ConfigEntry // by entryKey; nil: the entry does not exist
	unknown error                       // why an entry could not be read
}

func (r *pageRequest) proposedEntries() *proposedEntries {
	return &proposedEntries{r: r, known: map[string]wire.ConfigEntry{}}
}

func entryKey(kind, name string) string { return kind + "/" + identity.Fold(name) }

// with replaces an entry, or deletes it if e is nil.
func (p *proposedEntries) with(kind, name string, e wire.ConfigEntry) *proposedEntries {
	p.known[entryKey(kind, name)] = e
	return p
}

// find implements discoverychain.Entries.
func (p *proposedEntries) find(kind, name string) wire.ConfigEntry {
	e, known := p.known[entryKey(kind, name)]
	if known || p.unknown != nil {
		return e
	}
	var body []byte
	err := errTooManyEntries
	if len(p.known) < maxProposed {
		err = p.r.read(&body, "/v1/config/", kind+"/"+name)
	}
	if err == nil {
		e, err = decodeEntry(kind, name, body)
	}
	if !notFound(err) {
		p.unknown = err
	}
	p.with(kind, name, e)
	return e
}

// decodeEntry decodes a config entry as the API returns it.
func decodeEntry(kind, name string, body []byte) (wire.ConfigEntry, error) {
	e, err := wire.NewConfigEntry(kind, name)
	if err != nil {
		return nil, err
	}
	return e, json.Unmarshal(body, e)
}

// conflict returns what the change to a service's entries would break: a discovery chain that passes the service, or a gateway listener
// that leads to it. It returns nil if it finds nothing in the entries that the user may read.
func (p *proposedEntries) conflict(service string) *Problem {
	chains := map[string]*discoverychain.Outline{}
	for _, name := range p.leadingTo(service) {
		c, err := discoverychain.Check(p.find, name)
		if p.unknown != nil {
			break
		}
		if chains[name] = c; err != nil {
			return wouldBreak("the routing of "+name, err.Error(), "Correct its config entries first. All services in a discovery chain need the same protocol.")
		}
	}
	var gateways []*api.IngressGatewayConfigEntry
	p.unknown = cmp.Or(p.unknown, p.r.read(&gateways, "/v1/config/", api.IngressGateway))
	for _, e := range gateways {
		if err := discoverychain.CheckIngress(e, chains, false); err != nil {
			return wouldBreak("the ingress gateway "+e.Name, err.Error(), "Set the protocol in the service-defaults of "+service+" first, and then the same protocol in the gateway's listener.")
		}
	}
	if p.r.neededProtocol(service) == nil { // its protocol does not change
		return nil
	}
	var routes []*api.TCPRouteConfigEntry
	_ = p.r.read(&routes, "/v1/config/", api.TCPRoute) // the servers do not check them, and older ones lack the kind
	for _, e := range routes {
		if slices.ContainsFunc(e.Services, func(s api.TCPService) bool { return chains[s.Name] != nil && chains[s.Name].Protocol != "tcp" }) {
			return wouldBreak("the tcp-route "+e.Name, "its service must have the protocol tcp", "Replace the route with an http-route on an http listener.")
		}
	}
	return nil
}

func wouldBreak(what, reason, remedy string) *Problem {
	return &Problem{Status: http.StatusConflict, Title: "This would break " + what, Text: "After the change: " + reason + ". Nothing was saved.", Remedy: remedy}
}

// leadingTo returns a service, and the services whose discovery chains may pass it.
func (p *proposedEntries) leadingTo(service string) []string {
	all, err := intentionaudit.ReadRouting(func(path string, into any) error { return p.r.read(into, path, "") })
	p.unknown = cmp.Or(p.unknown, err)
	names := []string{service}
	for i := 0; i < min(len(names), maxProposed); i++ {
		for _, e := range all {
			if slices.Contains(configentry.Targets(e), names[i]) && !slices.Contains(names, e.GetName()) {
				names = append(names, e.GetName())
			}
		}
	}
	return names
}
