package ui

import (
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

func (r *pageRequest) failing() (*servicehealth.Failing, error) {
	var all wire.HealthChecks
	for _, status := range []string{wire.HealthCritical, wire.HealthWarning} {
		var checks wire.HealthChecks
		if err := r.read(&checks, "/v1/health/state/", status); err != nil {
			return nil, err
		}
		all = append(all, checks...)
	}
	return servicehealth.NewFailing(all), nil
}
