package http

import (
	"errors"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

// catalogMaintenance begins or ends the maintenance of any node, or of an instance on it. Consul has no such route.
func catalogMaintenance(r *request) (*answer, error) {
	args := &wire.MaintenanceRequest{Datacenter: r.datacenter(), Node: r.pathSuffix, ServiceID: r.param("service"), Reason: r.param("reason")}
	if args.Node == "" {
		return nil, missing("node name")
	}
	var err error
	if args.Enable, err = r.enableParam(); err != nil {
		return nil, err
	}
	if text := r.param("duration"); text != "" {
		if args.Duration, err = time.ParseDuration(text); err != nil || args.Duration <= 0 {
			return nil, newError(http.StatusBadRequest, "Invalid duration: use a value such as 30m or 2h")
		}
	}
	if text := r.param("until"); text != "" {
		if args.Until, err = time.Parse(time.RFC3339, text); err != nil || args.Duration != 0 || !args.Until.After(time.Now()) {
			return nil, newError(http.StatusBadRequest, "Invalid until: use a future time such as 2030-01-02T15:04:05Z, and omit duration")
		}
		args.Duration = max(time.Until(args.Until), 1) // for a leader that runs an earlier release
	}
	err = dispatch.Do(r.Context(), r.access(), operations.Maintenance, args, new(struct{}))
	if errors.Is(err, operations.ErrUnknownNode) || errors.Is(err, endpoint.ErrUnknownService) {
		err = newError(http.StatusNotFound, err.Error())
	} else if errors.Is(err, operations.ErrInvalidMaintenance) {
		err = newError(http.StatusBadRequest, wire.TextFrom(err, operations.ErrInvalidMaintenance))
	}
	return emptyAnswer, err
}
