package http

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/agent/health, for load balancers. The HTTP status of the answer is the
// health of this agent's node, or of one of its services:
// https://developer.hashicorp.com/consul/api-docs/agent/service#get-local-service-health.

// nodeHealth is the response of /v1/agent/health/node.
type nodeHealth struct {
	Node             string
	AggregatedStatus string
	Checks           consul.HealthChecks
}

// agentHealthNode responds with the health of the node's own checks. It needs no server, so that an outage of the servers does not take
// every node out of a load balancer.
func agentHealthNode(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	health := &nodeHealth{Node: r.api.cfg.Facts.NodeName, AggregatedStatus: consul.HealthCritical, Checks: consul.HealthChecks{}}
	view := load(r.api.cfg.LocalView)
	if view == nil || view.Leaving || r.api.draining.Err() != nil {
		return r.healthAnswer(http.StatusServiceUnavailable, "the agent is starting or stopping", health), nil
	}
	for _, id := range view.ChecksOf.Get("") {
		health.Checks = append(health.Checks, agentCheckOf(withRefusal(view, view.Checks.Get(id))))
	}
	health.AggregatedStatus = health.Checks.AggregatedStatus()
	return r.healthAnswer(healthCode(health.AggregatedStatus), health.AggregatedStatus, health), nil
}

// agentHealthID answers with the health of the service with an ID.
func agentHealthID(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("serviceID")
	}
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	view := r.local()
	s := view.Service(r.pathSuffix)
	if s == nil {
		why := fmt.Sprintf("ServiceId %s not found", r.pathSuffix)
		return r.healthAnswer(http.StatusNotFound, why, &consul.AgentServiceChecksInfo{AggregatedStatus: consul.HealthCritical}), nil
	}
	info, err := healthOf(r, view, s)
	if err != nil {
		return nil, err
	}
	return r.healthAnswer(healthCode(info.AggregatedStatus), info.AggregatedStatus, info), nil
}

// agentHealthName answers with the health of all services with a name. The status of the answer is
// that of the worst one.
func agentHealthName(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("service Name")
	}
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	view := r.local()
	worst, why := 0, ""
	all := []*consul.AgentServiceChecksInfo{}
	for _, id := range view.Instances.Get(r.pathSuffix) {
		info, err := healthOf(r, view, view.Service(id))
		if err != nil {
			return nil, err
		}
		all = append(all, info)
		if code := healthCode(info.AggregatedStatus); code > worst {
			worst, why = code, info.AggregatedStatus
		}
	}
	if len(all) == 0 {
		worst, why = http.StatusNotFound, fmt.Sprintf("ServiceName %s Not Found", r.pathSuffix)
	}
	return r.healthAnswer(worst, why, all), nil
}

// healthOf returns a service with its checks and those of the node.
func healthOf(r *request, view *messages.LocalView, s *wire.NodeService) (*consul.AgentServiceChecksInfo, error) {
	a, err := agentServiceOf(s, r.api.cfg.Facts.Datacenter)
	if err != nil {
		return nil, err
	}
	info := &consul.AgentServiceChecksInfo{Service: a, Checks: consul.HealthChecks{}}
	ids := append(view.ChecksOf.Get(""), view.ChecksOf.Get(s.ID)...)
	slices.Sort(ids)
	for _, id := range ids {
		info.Checks = append(info.Checks, agentCheckOf(withRefusal(view, view.Checks.Get(id))))
	}
	info.AggregatedStatus = info.Checks.AggregatedStatus()
	return info, nil
}

// healthCode returns the HTTP status for a health status.
func healthCode(status string) int {
	switch status {
	case consul.HealthPassing:
		return http.StatusOK
	case consul.HealthWarning:
		return http.StatusTooManyRequests
	default:
		return http.StatusServiceUnavailable
	}
}

// healthAnswer answers with v as JSON, or with the reason alone if the client asks for text.
func (r *request) healthAnswer(code int, why string, v any) *answer {
	ans := &answer{status: code, header: http.Header{"X-Consul-Reason": {why}}}
	if strings.HasPrefix(r.Header.Get("Accept"), "text/plain") || r.param("format") == "text" {
		ans.raw = &raw{contentType: "text/plain", bytes: []byte(why)}
	} else {
		ans.json = v
	}
	return ans
}
