package http

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// invokeCAS executes the check-and-set form of a write. It stores ?cas in index, which is a field of args.
func (r *request) invokeCAS(m endpoint.Method, args wire.Request, index *uint64, reply any) (err error) {
	if *index, err = strconv.ParseUint(r.param("cas"), 10, 64); err != nil {
		return newError(http.StatusBadRequest, fmt.Sprintf("Invalid cas %q: want the object's ModifyIndex, or 0 if it must not exist", r.param("cas")))
	}
	if err = r.access().Invoke(r.Context(), m, args, reply); wire.IsUnknownMethod(err) {
		return newError(http.StatusNotImplemented, "A server runs Consul or an earlier release, which cannot check cas for this object. "+
			"Nothing was written. Upgrade the servers, or omit cas")
	}
	return err
}

// invokeACL executes an ACL write, as a check-and-set if the request has ?cas.
func (r *request) invokeACL(m endpoint.Method, args wire.Request, reply any) error {
	if !r.has("cas") {
		return r.access().Invoke(r.Context(), m, args, reply)
	}
	conditional, ok := endpoint.CASOf(m)
	if !ok {
		return newError(http.StatusBadRequest, "This endpoint does not support cas")
	}
	return r.invokeCAS(conditional, args, args.(wire.Conditional).Expected(), reply)
}
