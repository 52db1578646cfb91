package dataplane_test

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
)

// claimInOrder gives the proxies the claims that an agent would send.
func (m *meshKit) claimInOrder(names ...string) {
	host := &proxy.Machine{Claims: map[string][]portclaim.Claim{}}
	for _, name := range names {
		snap := m.proxies[name]
		snap.Service.ID, snap.Host = name, host
		for _, u := range snap.Upstreams {
			snap.Service.Proxy.Upstreams = append(snap.Service.Proxy.Upstreams, *u.Settings)
		}
		for _, use := range proxy.Uses(snap.Node, snap.Service, nil) {
			host.Claims[use.Key()] = append(host.Claims[use.Key()], portclaim.Claim{Use: use, ID: name, Service: name})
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

// A token that lacks a service's permissions hides that service from the process, and from the claims of the streams that it opens.
// When the token is corrected, the neighbor must give the port back: the owner's requests would leave under the neighbor's identity.
func TestHiddenOwnerGetsItsPortBack(t *testing.T) {
	free := ports(t, 2)
	dbPort, toDB := free[0], free[1]
	m := newMesh(t)
	m.shared = true
	m.add("db", "tcp", dbPort, mirror(t))
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", toDB, dbPort))
	m.add("batch", "tcp", 0, 2, to(m.domain, "absent", "tcp", toDB))
	m.claimInOrder("db", "web", "batch")
	web, batch := m.proxies["web"], m.proxies["batch"]
	delete(m.proxies, "web")
	key, restricted := portclaim.Use{Port: toDB}.Key(), *batch
	claims := slices.Clone(batch.Host.Claims[key])
	claims[0].ID, claims[0].Service = portclaim.HiddenOwner, portclaim.HiddenOwner
	restricted.Host = &proxy.Machine{Claims: map[string][]portclaim.Claim{key: claims}}
	m.proxies["batch"] = &restricted
	m.run()
	until(t, "accepted", portState(toDB))

	m.mu.Lock()
	m.proxies["web"], m.proxies["batch"] = web, batch // only new streams get these
	m.mu.Unlock()
	m.runOnly("db", "web", "batch")
	until(t, "hello", func() string { return sayOnce(toDB) })
}

// The process that holds a port may be the proxy's own predecessor, while the older claim is for a different network namespace.
func TestWaitingListenerKeepsTrying(t *testing.T) {
	for name, shared := range map[string]bool{"one service": false, "all services": true} {
		t.Run(name, func(t *testing.T) {
			free := ports(t, 2)
			public, upstream := free[0], free[1]
			predecessor, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", public))
			if err != nil {
				t.Fatal(err)
			}
			defer predecessor.Close()
			m := newMesh(t)
			m.shared = shared
			m.add("batch", "tcp", 0, 1, to(m.domain, "absent", "tcp", public))
			m.add("web", "tcp", public, mirror(t), to(m.domain, "web", "tcp", upstream, public))
			m.claimInOrder("batch", "web")
			delete(m.proxies, "batch")
			m.run()
			until(t, "accepted", portState(upstream)) // the public listener is tried first
			predecessor.Close()
			until(t, "hello", func() string { return sayOnce(upstream) })
		})
	}
}

func TestUpstreamDoesNotReplacePublicListener(t *testing.T) {
	free := ports(t, 2)
	public, toWeb := free[0], free[1]
	m := newMesh(t)
	m.add("web", "tcp", public, mirror(t), to(m.domain, "absent", "tcp", public), to(m.domain, "web", "tcp", toWeb, public))
	m.run()
	until(t, "hello", func() string { return sayOnce(toWeb) })
}
