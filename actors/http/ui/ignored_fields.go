package ui

import (
	"encoding/json"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/messages/wire"
)

// ignoredInEntry returns the fields without effect in a config entry's JSON.
func ignoredInEntry(kind string, body []byte) []ignored.Warning {
	var entry map[string]any
	if json.Unmarshal(body, &entry) != nil {
		return nil
	}
	return ignored.Find(kind, entry)
}

// ignoredInService returns the fields without effect in an instance's registration.
func ignoredInService(s *wire.NodeService) []ignored.Warning { return ignored.Find(ignored.Service, s) }
