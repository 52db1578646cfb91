package ui

import (
	"net/url"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// toService returns the view of an address that leads to a page of the service in it.
func toService(page string) func(*pageRequest) (any, error) {
	return func(r *pageRequest) (any, error) { return nil, redirect(r.Link("services", r.Part("name"), page)) }
}

// peeringPart leads to the page of a peer, which Consul has in parts: imported-services, exported-services and addresses.
func peeringPart(r *pageRequest) (any, error) { return nil, redirect(r.Link("peers", r.Part("name"))) }

// intentionByID leads to the page of an intention. Consul's interface names an intention by its ID, or by its services.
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

// servicesOfID reads the names that Consul's interface has for intentions. Their parts are escaped once more:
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
