package http

import (
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

// operatorStatus returns the datacenter's problems. Consul has no such route.
func operatorStatus(r *request) (*answer, error) {
	status, err := operations.Status(r.Context(), r.access(), r.datacenter())
	if err != nil {
		if wire.IsUnknownMethod(err) {
			return nil, errOlderServerOnPath()
		}
		return nil, err
	}
	status.Servers, status.Versions, status.Problems = orEmpty(status.Servers), orEmpty(status.Versions), orEmpty(status.Problems)
	if status.Hidden > 0 && !status.TokenUnchecked {
		r.out.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
	return jsonAnswer(&status), nil
}
