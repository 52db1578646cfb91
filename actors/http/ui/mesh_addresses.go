package ui

import (
	"net/url"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// toService returns a handler that redirects to a page of the service named in the URL.
func toService(page string) func(*pageRequest) (any, error) {
	return func(r *pageRequest) (any, error) { return nil, redirect(r.Link("services", r.Part("name"), page)) }
}

// peeringPart redirects Consul's peer tabs (imported-services, exported-services and addresses) to the peer's page.
func peeringPart(r *pageRequest) (any, error) { return nil, redirect(r.Link("peers", r.Part("name"))) }

// intentionByID redirects to an intention's page. Consul's UI identifies an intention by its ID or by its services.
func intentionByID(r *pageRequest) (any, error) {
	id := r.Part("id")
	if id == "create" { // below a service
		return nil, redirect(r.Link("intentions", id) + "?" + url.Values{"destination": {r.Part("name")}}.Encode())
	}
	if source, destination, ok := servicesOfID(id); ok {
		return nil, redirect(r.Link("intentions", source.String(), destination))
	}
	i := new(wire.Intention)
	if err := r.read(i, "/v1/connect/intentions/", id); err != nil {
		return nil, err
	}
	return nil, redirect(r.Link("intentions", i.Source().String(), i.DestinationName))
}

// servicesOfID parses the intention identifiers in Consul's UI URLs. Each part is escaped a second time:
//
//	PARTITION:NAMESPACE:SOURCE:PARTITION:NAMESPACE:DESTINATION
//	peer:PEER:NAMESPACE:SOURCE:PARTITION:NAMESPACE:DESTINATION
//	NAMESPACE:SOURCE:NAMESPACE:DESTINATION (before Consul 1.11)
func servicesOfID(id string) (source wire.IntentionSource, destination string, ok bool) {
	parts := strings.Split(id, ":")
	for i, part := range parts {
		if plain, err := url.PathUnescape(part); err == nil {
			parts[i] = plain
		}
	}
	switch {
	case len(parts) == 7 && parts[0] == "peer":
		source = wire.IntentionSource{Peer: parts[1], Name: parts[3]}
	case len(parts) == 6:
		source.Name = parts[2]
	case len(parts) == 4:
		source.Name = parts[1]
	}
	destination = parts[len(parts)-1]
	return source, destination, source.Name != "" && destination != ""
}
