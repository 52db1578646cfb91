package e2e

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// meshSite is a datacenter with a service and its proxy on a client agent. The service calls that of another datacenter.
type meshSite struct {
	*cluster
	mesh     *mesh
	name     string
	theirs   bool
	upstream int // the port that leads to the other datacenter
}

// newMeshSite starts the agents of a datacenter whose primary one is dc1. theirs: they and the proxy are Consul's.
func newMeshSite(t *testing.T, name, other string, theirs bool, servers, first int) *meshSite {
	c := startCluster(t, agenttest.Spec{Servers: servers, Clients: 1, Options: agenttest.Options{
		Name: name + "-", Addr: loopback(first + 1), Binary: interopBinary(theirs), GRPC: true,
		Args: []string{"-datacenter", name, "-hcl", `primary_datacenter = "dc1", connect { enabled = true }, autopilot { server_stabilization_time = "1s" }`},
	}})
	s := &meshSite{cluster: c, mesh: newMesh(t, c.client), name: name, theirs: theirs, upstream: agenttest.FreePort(t)}
	s.mesh.client.Timeout = 20 * time.Second
	s.mesh.proxies().RegisterWithSidecar(t, "web", s.mesh.instance(name), api.Upstream{DestinationName: "web", Datacenter: other, LocalBindPort: s.upstream})
	return s
}

// meshPair has two datacenters whose services call each other all the time.
type meshPair struct {
	t                  *testing.T
	primary, secondary *meshSite
	sites              []*meshSite
}

func newMeshPair(t *testing.T, primary, secondary *meshSite) *meshPair {
	p := &meshPair{t, primary, secondary, []*meshSite{primary, secondary}}
	secondary.mesh.must(secondary.Servers[0].Client().Agent().Join(primary.Servers[0].WANAddr, true))
	p.awaitRoot("")
	for _, s := range p.sites {
		if s.theirs {
			meshtest.Proxies{Agent: s.client, Binary: *agenttest.ConsulBinary}.Run(t, "proxy", "-sidecar-for", "web")
		} else {
			s.mesh.start(builtIn, "-sidecar-for", "web")
		}
	}
	for i, s := range p.sites {
		s.client.Await("reach the service of the other datacenter", func() bool { return s.mesh.get(s.upstream, "/") == p.sites[1-i].name+"/" })
	}
	return p
}

// during sends requests both ways while something is done. None may fail.
func (p *meshPair) during(what string, do func()) {
	p.t.Helper()
	var ends []func() *load
	for _, s := range p.sites {
		ends = append(ends, s.repeat(func(context.Context, int) error {
			_, err := s.mesh.ask(s.upstream)
			return err
		}))
	}
	do()
	for i, s := range p.sites {
		s.report(fmt.Sprintf("%s, from %s", what, s.name), ends[i](), true)
	}
}

// awaitRoot waits until both services have certificates below the same root, which is not the given one, and returns its ID.
func (p *meshPair) awaitRoot(not string) (id string) {
	p.t.Helper()
	for _, s := range p.sites {
		s.client.Await("have a certificate below the new root", func() bool {
			roots, _, err := s.client.Client().Agent().ConnectCARoots(nil)
			if err != nil || roots.ActiveRootID == not || s == p.secondary && roots.ActiveRootID != id {
				return false
			}
			id = roots.ActiveRootID
			leaf, _, err := s.client.Client().Agent().ConnectCALeaf("web", nil)
			return err == nil && leadsTo(leaf.CertPEM, roots.Roots[slices.IndexFunc(roots.Roots, func(r *api.CARoot) bool { return r.Active })].RootCertPEM)
		})
	}
	return id
}

// leadsTo reports whether a root has signed a leaf certificate, directly or by way of one intermediate certificate.
func leadsTo(chainPEM, rootPEM string) bool {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	block, rest := pem.Decode([]byte(chainPEM))
	options.Roots.AppendCertsFromPEM([]byte(rootPEM))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	for block, rest = pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && cert.MaxPathLenZero { // not a cross-signed root
			options.Intermediates.AddCert(cert)
		}
	}
	_, err = leaf.Verify(options)
	return err == nil
}

// rotate changes the root to one with a key of so many bits, and waits until both services have new certificates.
func (p *meshPair) rotate(bits int) {
	p.t.Helper()
	before := p.awaitRoot("")
	_, err := p.primary.client.Client().Connect().CASetConfig(&api.CAConfig{Provider: "consul", Config: map[string]any{"PrivateKeyType": "ec", "PrivateKeyBits": bits}}, nil)
	p.primary.mesh.must(err)
	p.awaitRoot(before)
}

// TestInteropAuthority has a datacenter of Consul and one of ours share an authority. Consul's servers are then replaced by ours.
func TestInteropAuthority(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	for role, theirs := range map[string]int{"their_primary": 0, "their_secondary": 1} {
		t.Run(role, func(t *testing.T) {
			p := newMeshPair(t, newMeshSite(t, "dc1", "dc2", theirs == 0, 3-2*theirs, 170), newMeshSite(t, "dc2", "dc1", theirs == 1, 1+2*theirs, 180))
			p.during("a rotation", func() { p.rotate(384) })
			s := p.sites[theirs]
			p.during("new servers", func() {
				leader := s.Leader()
				for _, old := range append(s.Others(leader), leader) {
					s.AddServer("")
					agenttest.AwaitVoters(s.Servers...)
					s.mesh.must(old.Client().Agent().Leave())
					old.Wait()
					s.Servers = s.Others(old)
					agenttest.AwaitVoters(s.Servers...)
				}
			})
			p.during("a rotation afterwards", func() { p.rotate(256) })
		})
	}
}

// TestClusterAuthority sends requests between two datacenters while their servers fail and are restored.
func TestClusterAuthority(t *testing.T) {
	if !*clusters {
		t.Skip("takes minutes: make cluster")
	}
	p := newMeshPair(t, newMeshSite(t, "dc1", "dc2", false, 3, 170), newMeshSite(t, "dc2", "dc1", false, 3, 180))
	p.during("no answer from the primary datacenter", func() {
		for _, s := range p.primary.Servers {
			s.Pause()
			defer s.Resume()
		}
		p.secondary.Leader().AwaitOutput("cannot update the mesh CA")
		_, _, err := p.secondary.client.Client().Agent().ConnectCALeaf("late", nil)
		p.secondary.mesh.must(err)
	})
	p.primary.client.Await("reach the resumed servers", func() bool { // gossip may have marked all of them as failed
		_, _, err := p.primary.client.Client().KV().Get("absent", &api.QueryOptions{RequireConsistent: true})
		return err == nil
	})
	for i, s := range p.sites {
		archive, _, err := s.client.Client().Snapshot().Save(nil)
		s.mesh.must(err)
		saved, err := io.ReadAll(archive)
		s.mesh.must(errors.Join(err, archive.Close()))
		p.during("a new leader in "+s.name+", and a rotation", func() {
			leader := s.Leader()
			leader.Kill()
			agenttest.AwaitLeader(s.Others(leader)...)
			p.rotate([]int{384, 521}[i])
			leader.Restart()
		})
		p.during("a restore in "+s.name, func() {
			root := p.awaitRoot("")
			s.mesh.must(s.client.Client().Snapshot().Restore(nil, bytes.NewReader(saved)))
			if got := p.awaitRoot(""); got != root {
				t.Errorf("the restore has changed the root from %s to %s", root, got)
			}
		})
	}
}
