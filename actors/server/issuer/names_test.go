package issuer

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/wire"
)

// rename restarts a machine with different names in its configuration. A server also reports its address.
func (w *world) rename(m *machine, names ...string) {
	m.turnOff()
	if m.agent.Names = (enroll.Names{Configured: names}); m.server {
		host, _, _ := net.SplitHostPort(m.address)
		m.agent.Names.Detected = []string{host}
	}
	w.turnOn(m)
	w.wait(certTTL / 10)
}

func TestClientNames(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.join("c", false)
		expect := func(when, names, missing string) {
			w.Helper()
			before := c.current.Load()
			if leaf := chainOf(before)[0]; fmt.Sprint(leaf.DNSNames, leaf.IPAddresses) != names {
				w.Errorf("%s: got %v %v, want %s", when, leaf.DNSNames, leaf.IPAddresses, names)
			}
			reported := ""
			for _, got := range c.conditions.Load().Conditions {
				if got.Cause == condition.CertificateNameMissing {
					reported = got.Detail
				}
			}
			if reported != missing || c.agent.Due(before, time.Now()) {
				w.Errorf("%s: reported %q, want %q; or another renewal is due", when, reported, missing)
			}
		}
		w.rename(c, "web", "lb.internal", "10.0.0.9")
		expect("with a server that reports no names", "[client.dc1.consul localhost] [127.0.0.1]", "web, lb.internal, 10.0.0.9")
		w.rename(w.first, "lb.internal")
		expect("after its upgrade", "[web client.dc1.consul localhost] [10.0.0.9 127.0.0.1]", "lb.internal")
		w.rename(c, "web")
		expect("with fewer names", "[web client.dc1.consul localhost] [127.0.0.1]", "")
	})
}

func TestRemovedServerReservesNoNames(t *testing.T) {
	inWorld(t, func(w *world) {
		s2 := w.join("s2", true)
		w.rename(s2, "s2")
		reserved := func() bool { return (*must(enroll.ServerNames.Get(w.fsm.View(), "")))["s2"] != nil }
		if !reserved() {
			t.Fatal("the server's names are not reserved")
		}
		w.remove(s2)
		if w.wait(certTTL); reserved() {
			t.Error("the server's names are still reserved")
		}
	})
}

func TestAdoptedClusterKeepsItsDNSTokens(t *testing.T) {
	inWorld(t, func(w *world) {
		w.setAdopted(true)
		w.write(wire.ACLPolicyDeleteRequestType, &wire.ACLPolicyBatchDelete{PolicyIDs: []string{enroll.DNSPolicy.ID}})
		c := w.join("c", false)
		if got := c.current.Load(); got.DNSToken != "" || got.AgentToken == "" {
			t.Error("the agent must get an agent token, and no DNS token")
		}
		w.write(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{new(enroll.DNSPolicy)}})
		if w.wait(certTTL); c.current.Load().DNSToken == "" {
			t.Error("the agent has no DNS token, although the policy has rules")
		}
	})
}
