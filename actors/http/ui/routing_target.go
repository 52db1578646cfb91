package ui

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxCounted limits the targets whose instances a page counts, because each target costs a read.
	maxCounted = 24
	// farPatience is the timeout for a page's optional reads: from all other datacenters together, or from the leader.
	farPatience = 2 * time.Second
)

// target stands for the instances at the end of a route.
type target struct {
	ID, Service, ServiceSubset, Datacenter, Peer string
	Subset                                       api.ServiceResolverSubset
	External                                     bool // it is addressed by a name outside the mesh

	Title    string      `json:"-"`
	Resolved bool        `json:"-"` // the service has a resolver
	Failover []*target   `json:"-"`
	Health   *meshHealth `json:"-"` // nil: it is not known
	Invalid  string      `json:"-"` // why the servers cannot evaluate the subset's filter
}

// countTargets sets the title of each target in a service's chain, and counts its instances.
func (r *pageRequest) countTargets(c *discoveryChain, service string) {
	until, leaderless := r.until, r.leaderless
	defer func() { r.leaderless = leaderless }() // another datacenter's missing leader must not be reported for this one
	farUntil := time.Now().Add(farPatience)
	for i, id := range slices.Sorted(maps.Keys(c.Targets)) {
		t := c.Targets[id]
		if t.Datacenter == r.Datacenter() || t.Peer != "" {
			t.Datacenter = ""
		}
		if t.Title = t.title(service); t.External || i >= maxCounted {
			continue
		}
		if t.Datacenter != "" && until.IsZero() {
			r.until = farUntil
		}
		t.Health, r.until = r.targetHealth(t), until
	}
}

func (t *target) title(service string) string {
	title := t.Service
	switch {
	case t.ServiceSubset != "" && t.Service == service:
		title = t.ServiceSubset
	case t.ServiceSubset != "":
		title += " " + t.ServiceSubset
	}
	switch {
	case t.Peer != "":
		title += " of " + t.Peer
	case t.Datacenter != "":
		title += " in " + t.Datacenter
	}
	return title
}

// targetHealth counts a target's instances as proxies do: a subset's filter applies to the service's proxies, or to the service itself if
// it is behind a terminating gateway.
func (r *pageRequest) targetHealth(t *target) *meshHealth {
	var where []string
	switch {
	case t.Peer != "":
		where = []string{"peer", t.Peer}
	case t.Datacenter != "":
		where = []string{"dc", t.Datacenter}
	}
	var all wire.CheckServiceNodes
	err := r.read(&all, "/v1/health/connect/", t.Service, where...)
	path := "/v1/health/connect/"
	if slices.ContainsFunc(all, func(n wire.CheckServiceNode) bool { return n.Service.Kind == wire.ServiceKindTerminatingGateway }) {
		path = "/v1/health/service/"
	}
	if err == nil && (t.Subset.Filter != "" || path != "/v1/health/connect/") {
		all = nil
		err = r.read(&all, path, t.Service, append(where, "filter", t.Subset.Filter)...)
	}
	if t.Invalid = filterError(err); t.Invalid == "" && (err != nil || len(all) == 0 && r.hidden) {
		return nil
	}
	return healthOfInstances(t.Service, all, t.Subset.OnlyPassing)
}

// Down reports that the target is known to have no healthy instance.
func (t *target) Down() bool { return t.Health.down() }

// Spare returns the target that gets the requests because this one is down, or nil.
func (t *target) Spare() *target {
	if i := slices.IndexFunc(t.Failover, func(other *target) bool { return !other.Down() }); t.Down() && i >= 0 {
		return t.Failover[i]
	}
	return nil
}

func (t *target) class() string { return t.Health.class() }

func (t *target) arrowClass() string {
	if t.Down() {
		return "down"
	}
	return ""
}

// finding says why requests cannot reach a target that is down.
func (t *target) finding() finding {
	f := finding{Status: wire.HealthCritical, Title: "Requests to " + t.Title + " fail", Text: "0 of " + count(t.Health.Instances, "instance") + " are healthy."}
	if t.Datacenter == "" && t.Peer == "" {
		f.Page = []string{"services", t.Service, "instances"}
	}
	switch {
	case t.Health.ProxiesDown > 0:
		f.Text = strings.TrimSuffix(f.Text, ".") + ": " + t.Health.ProxiesDown.String() + "."
	case t.Health.Instances > 0:
	case t.Invalid != "":
		f.Text, f.Page = "Its filter is invalid: "+t.Invalid+".", []string{"config", "service-resolver", t.Service}
	case t.Subset.Filter != "":
		f.Text, f.Page = "No instance matches its filter.", []string{"config", "service-resolver", t.Service}
		f.Remedy = "The filter applies to the proxies' tags and metadata."
	default:
		f.Title, f.Text = "Requests from the mesh to "+t.Title+" fail", "It has no instance with a proxy."
	}
	if spare := t.Spare(); spare != nil {
		f.Status, f.Title = wire.HealthWarning, "Requests to "+t.Title+" go to "+spare.Title
	}
	return f
}
