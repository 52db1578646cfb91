package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

// operatorTop returns the heaviest clients and the largest data. Consul has no such route.
func operatorTop(r *request) (*answer, error) {
	top := new(toprpc.Top)
	if err := operations.Top(r.Context(), r.access(), r.datacenter(), top); err != nil {
		if wire.IsUnknownMethod(err) {
			return nil, errOlderServerOnPath()
		}
		return nil, err
	}
	top.Tokens, top.Addresses, top.Routes = orEmpty(top.Tokens), orEmpty(top.Addresses), orEmpty(top.Routes)
	if s := top.Storage; s != nil {
		s.Kinds, s.Prefixes, s.Services, s.Quotas = orEmpty(s.Kinds), orEmpty(s.Prefixes), orEmpty(s.Services), orEmpty(s.Quotas)
		if s.FilteredByACLs {
			r.out.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
		}
	}
	return jsonAnswer(top), nil
}

func errOlderServerOnPath() error {
	return newError(http.StatusNotImplemented,
		"The request passed through a server that runs HashiCorp Consul: query an upgraded agent in the target datacenter")
}
