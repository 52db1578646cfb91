package dataplane_test

import (
	"testing"

	"github.com/actor-consul/consul/messages/mesh/proxy"
)

// claimInOrder gives the proxies the claims that an agent would send.
func (m *meshKit) claimInOrder(names ...string) {
	host := &proxy.Machine{Claims: map[string][]proxy.Claim{}}
	for _, name := range names {
		snap := m.proxies[name]
		snap.Service.ID, snap.Host = name, host
		for _, u := range snap.Upstreams {
			snap.Service.Proxy.Upstreams = append(snap.Service.Proxy.Upstreams, *u.Settings)
		}
		for _, use := range proxy.Uses(snap.Node, snap.Service, nil) {
			host.Claims[use.Key()] = append(host.Claims[use.Key()], proxy.Claim{Use: use, ID: name, Service: name})
		}
	}
}

func TestSharedProcessKeepsPortForItsOwner(t *testing.T) {
	free := ports(t, 4)
	dbPort, batchPort, toDB, toBatch := free[0], free[1], free[2], free[3]
	m := newMesh(t)
	m.shared = true
	m.add("db", "tcp", dbPort, mirror(t))
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", toDB, dbPort))
	m.add("batch", "tcp", batchPort, toDB, to(m.domain, "absent", "tcp", toDB), to(m.domain, "batch", "tcp", toBatch, batchPort))
	m.claimInOrder("db", "web", "batch")
	web := m.proxies["web"]
	delete(m.proxies, "web")
	m.run()
	until(t, "accepted", portState(toDB)) // web may be in a different network namespace

	m.mu.Lock()
	m.proxies["web"] = web
	m.mu.Unlock()
	m.runOnly("db", "web", "batch")
	until(t, "hello", func() string { return sayOnce(toDB) })
	if got := sayOnce(toBatch); got != "closed" {
		t.Errorf("batch forwards to web's upstream: %s", got)
	}
}
