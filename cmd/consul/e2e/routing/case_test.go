package routing

import (
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// The callers are in dc1.
const dc1, dc2 = "dc1", "dc2"

// A testCase is a combination with its own services. Events update its model as they change the mesh.
type testCase struct {
	combination
	model
	number int
	name   string // the service that clients call
	main   string // the service that gets most of the traffic; it differs from name after a redirect or a virtual splitter
	home   string // main's datacenter
	closed bool   // the entry point has been removed

	intentions []api.ConfigEntry // the entries that a deny has replaced
}

func newCase(number int, with combination) *testCase {
	name := fmt.Sprintf("c%02d", number)
	c := &testCase{combination: with, number: number, name: name, main: name, home: dc1}
	c.model = model{
		upstream:    target{service: name, datacenter: dc1},
		http:        !c.is(protocol, "tcp"),
		otherPort:   c.enters(otherPort, transparentPort),
		meshGateway: c.enters(localGateway, remoteGateway, localPeer, remotePeer),
		peered:      c.enters(localPeer, remotePeer),
		transparent: c.enters(transparent, transparentPort),
		external:    c.enters(terminating),
	}
	if c.has(redirect) || c.is(splitter, "virtual") {
		c.main += "-main"
	}
	switch {
	case c.is(redirect, toDatacenter):
		c.home = dc2
	case c.meshGateway && !c.is(failover, toDatacenter): // no entry leads to dc2, so the upstream must
		c.home, c.upstream.datacenter = dc2, dc2
	}
	for _, r := range []revision{deleted, changed, original} {
		c.chain = c.chainAt(r)
		everyPort := c.model
		everyPort.otherPort = false // the instances that another port must not reach also exist
		for _, t := range slices.Concat(c.reachable(c.model), c.reachable(everyPort)) {
			c.populate(t.service, t.datacenter)
		}
	}
	c.healthy(c.firstTarget())[0].envoy = c.is(calleeProxy, meshtest.Envoy) && *onlyPlane != meshtest.BuiltIn
	return c
}

// newMarker returns a simple case with the same caller as c. It shows whether that caller has received the latest changes.
func newMarker(c *testCase) *testCase {
	return newCase(100+c.number, combination{entryPoint: c.caller(), protocol: "http", subset: "filter", edited: "resolver"})
}

func (c *testCase) is(f factor, values ...string) bool {
	return slices.Contains(values, c.combination[f])
}
func (c *testCase) enters(at ...string) bool { return c.is(entryPoint, at...) }

// requests returns the kinds of request that clients send. The first one matches no route of the original router.
func (c *testCase) requests() []request {
	if c.has(router) {
		return []request{ordinaryRequest, adminRequest}
	}
	return []request{ordinaryRequest}
}

// reachable returns all targets that can get the case's requests, including idle failover targets.
func (c *testCase) reachable(m model) (all []target) {
	for _, r := range c.requests() {
		for _, t := range m.targets(r) {
			all = append(all, m.candidates(t)...)
		}
	}
	return all
}

// firstTarget returns the target that gets most of the ordinary requests while it is healthy.
func (c *testCase) firstTarget() target { return c.targets(ordinaryRequest)[0] }

// services returns the names of all services that the case's entries mention.
func (c *testCase) services() []string {
	names := []string{c.name}
	for _, i := range c.instances {
		names = append(names, i.service)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// populate gives a service its instances in a datacenter, unless it has them. There are just enough to make each rule observable.
func (c *testCase) populate(service, datacenter string) {
	if len(c.registered(target{service: service, datacenter: datacenter})) > 0 {
		return
	}
	add := func(version string, distance int, status string) {
		n := len(c.instances) + 1
		c.instances = append(c.instances, &instance{
			id: fmt.Sprintf("%s-%s-%d", service, datacenter, n), address: fmt.Sprintf("127.1.%d.%d", c.number, n),
			service: service, datacenter: datacenter, version: version, distance: distance, status: status,
		})
	}
	near := sameZone
	if c.is(locality, "region") {
		near = sameRegion
	}
	switch {
	case service == c.main || service == c.name && c.otherPort:
		add("v1", near, api.HealthPassing)
		add("v1", near+1, api.HealthPassing)
		add("v2", elsewhere, api.HealthPassing)
		if c.has(locality) {
			add("v1", near, api.HealthPassing)
		}
		if c.is(subset, "only-passing") {
			add("v1", near+1, api.HealthWarning)
		}
	case service == c.name+"-standby":
		add("v1", near, api.HealthPassing)
		add("v1", near+1, api.HealthWarning)
	default:
		add("v1", elsewhere, api.HealthPassing)
	}
}
