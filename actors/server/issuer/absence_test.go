package issuer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const failedTTL = 30 * time.Second

func (w *world) ephemeralToken() *enroll.Token {
	return w.createToken(credentialrpc.CreateTokenRequest{FailedTTL: failedTTL})
}

// joinWith joins a client agent that keeps the token in its file.
func (w *world) joinWith(name string, token *enroll.Token) *machine {
	w.Helper()
	m := w.newMachine(name, false)
	m.agent.TokenFile = filepath.Join(w.TempDir(), "token")
	w.ok(os.WriteFile(m.agent.TokenFile, []byte(token.Encode()), 0o600))
	w.ok(w.tryJoin(m, token))
	w.wait(idleInterval + time.Second)
	return m
}

// setMember records a member's status in gossip and the catalog, as the leader would.
func (w *world) setMember(m *machine, status messages.MemberStatus) {
	members := slices.DeleteFunc(slices.Clone(w.cfg.LAN.Load().Members), func(o messages.Member) bool { return o.Name == m.name })
	members = append(members, messages.Member{Name: m.name, Status: status, Tags: map[string]string{"id": m.agent.NodeID}})
	slices.SortFunc(members, func(a, b messages.Member) int { return strings.Compare(a.Name, b.Name) })
	w.cfg.LAN.Publish(&messages.PoolView{Members: members})
	if status == messages.MemberLeft {
		w.write(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: m.name})
		return
	}
	check := &wire.HealthCheck{Node: m.name, CheckID: wire.SerfCheckID, Status: wire.HealthCritical}
	if status == messages.MemberAlive {
		check.Status = wire.HealthPassing
	}
	w.write(wire.RegisterRequestType, &wire.RegisterRequest{Node: m.name, ID: m.agent.NodeID, Address: "127.0.0.1", Check: check})
}

func (w *world) kill(m *machine) {
	m.turnOff()
	w.setMember(m, messages.MemberFailed)
}

// accepts reports whether the servers accept a machine's certificate and agent token, which must agree.
func (w *world) accepts(m *machine) bool {
	w.Helper()
	c, view := m.current.Load(), w.fsm.View()
	stored := view.ACLTokenBySecret(nil, c.AgentToken)
	cert, token := !enroll.IsRevoked(view, chainOf(c)[0]), stored != nil && !stored.Expired(time.Now())
	if cert != token {
		w.Errorf("%s: the certificate is accepted: %v; the token: %v", m.name, cert, token)
	}
	return cert
}

func size(view *state.View) string {
	_, nodes := view.Nodes(nil, nil)
	return fmt.Sprint(len(view.SystemMetadataWithPrefix(nil, enroll.Prefix)), " records, ", len(nodes), " nodes")
}

func TestEphemeralNodeLeavesNothingBehind(t *testing.T) {
	for status, grace := range map[messages.MemberStatus]time.Duration{messages.MemberLeft: time.Second, messages.MemberFailed: failedTTL - time.Second} {
		inWorld(t, func(w *world) {
			token := w.ephemeralToken()
			before, version := size(w.fsm.View()), w.cluster().Version
			m := w.joinWith("web", token)
			m.turnOff()
			w.setMember(m, status)
			if w.wait(grace); !w.accepts(m) {
				w.Errorf("%s: the credentials end too early", status)
			}
			if w.wait(3 * time.Second); w.accepts(m) || size(w.fsm.View()) != before {
				w.Errorf("%s: %s remain, want %s", status, size(w.fsm.View()), before)
			}
			if w.wait(time.Minute); w.cluster().Version != version {
				w.Errorf("%s: the departure has started a rotation", status)
			}
			if sent := w.gossip.Got(); len(sent) > 0 {
				w.Errorf("%s: gossip got %v, which could hit the successor", status, sent)
			}
			w.joinWith("web", token)
			if w.accepts(m) {
				w.Errorf("%s: the successor makes the old credentials valid again", status)
			}
		})
	}
}

func TestNodesThatMustKeepTheirName(t *testing.T) {
	for name, event := range map[string]func(*world, *machine){
		"running":                  func(*world, *machine) {},
		"no polls, but gossip":     func(w *world, m *machine) { m.turnOff(); w.setMember(m, messages.MemberAlive) },
		"no gossip, but polls":     func(w *world, m *machine) { w.setMember(m, messages.MemberFailed) },
		"still starting":           func(w *world, m *machine) { w.write(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: m.name}) },
		"failed for short periods": flap,
		"a new node ID":            changeID,
	} {
		inWorld(t, func(w *world) {
			token := w.ephemeralToken()
			m := w.joinWith("web", token)
			secret := m.current.Load().AgentToken
			event(w, m)
			for range tier.Size(6, 10) {
				w.wait(failedTTL / 3)
				if err := w.tryJoin(w.newMachine("WEB", false), token); err == nil || enroll.IsFinal(err) {
					w.Fatalf("%s: a second machine gets %v, want it to wait", name, err)
				}
			}
			if !w.accepts(m) || m.current.Load().AgentToken != secret {
				w.Errorf("%s: the node lost its credentials", name)
			}
		})
	}
}

func TestSuccessorHasTheHolderProbed(t *testing.T) {
	inWorld(t, func(w *world) {
		token := w.ephemeralToken()
		w.joinWith("web", token)
		w.join("permanent", false)
		expired := w.createToken(credentialrpc.CreateTokenRequest{FailedTTL: failedTTL, TTL: time.Minute})
		w.wait(2 * time.Minute)
		for _, applicant := range []struct {
			name  string
			token *enroll.Token
		}{{"web", expired}, {"permanent", token}, {"WEB", token}} {
			if err := w.tryJoin(w.newMachine(applicant.name, false), applicant.token); err == nil {
				w.Fatalf("%s has joined", applicant.name)
			}
		}
		if got := actortest.Next[*messages.NameRequested](w.T, w.gossip); got.Node != "web" {
			w.Errorf("gossip probes %s", got.Node)
		}
		if w.wait(time.Second); len(w.gossip.Messages()) > 0 {
			w.Error("a rejected agent has caused a probe")
		}
	})
}

func changeID(w *world, m *machine) {
	w.setMember(m, messages.MemberLeft)
	w.setMember(w.newMachine(m.name, false), messages.MemberAlive)
}

func flap(w *world, m *machine) {
	for range 3 {
		w.kill(m)
		w.wait(failedTTL - time.Second)
		w.setMember(m, messages.MemberAlive)
		w.wait(time.Second)
	}
}

func TestPermanentClientKeepsItsName(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.join("web", false)
		w.kill(m)
		for _, server := range []bool{false, true} {
			for range 2 {
				w.wait(2 * failedTTL)
				if err := w.tryJoin(w.newMachine("web", server), w.token(server)); !enroll.IsFinal(err) || !w.accepts(m) {
					w.Errorf("server %v: %v", server, err)
				}
			}
		}
	})
}

// An adopted cluster trusts no catalog entry, so the node's last certificate has to prove that the entry is its own.
func TestEphemeralNodeReturns(t *testing.T) {
	for _, adopted := range []bool{false, true} {
		inWorld(t, func(w *world) {
			w.setAdopted(adopted)
			token := w.ephemeralToken()
			m := w.joinWith("web", token)
			w.kill(m)
			if w.wait(2 * failedTTL); w.accepts(m) {
				w.Fatal("the enrollment has not ended")
			}
			w.setMember(m, messages.MemberAlive)
			impostor := w.newMachine("web", false)
			impostor.agent.NodeID, impostor.saved.FailedTTL = m.agent.NodeID, failedTTL
			if adopted && w.tryJoin(impostor, token) == nil {
				w.Error("a different machine takes the catalog entry")
			}
			w.turnOn(m)
			if w.wait(5 * time.Second); !w.accepts(m) || m.causes() != "" {
				w.Errorf("adopted %v: the node has not enrolled again: %s", adopted, m.causes())
			}
		})
	}
}

func TestEphemeralNodeReturnsToItsOwnEntry(t *testing.T) {
	for name, added := range map[string]wire.RegisterRequest{
		"a check that it gossips about":           {Check: healthtag.Check("web", "", wire.HealthCritical, "")},
		"a service, through a server that lagged": {Service: &wire.NodeService{ID: "api", Service: "api"}},
	} {
		inWorld(t, func(w *world) {
			m := w.joinWith("web", w.ephemeralToken())
			w.kill(m)
			w.wait(2 * failedTTL)
			w.setMember(m, messages.MemberAlive)
			added.Node, added.ID, added.Address = m.name, m.agent.NodeID, "127.0.0.1"
			w.write(wire.RegisterRequestType, &added)
			w.turnOn(m)
			if w.wait(5 * time.Second); !w.accepts(m) {
				w.Errorf("with %s, the node has not enrolled again: %s", name, m.causes())
			}
		})
	}
}

// The returning node's gossip must not count as a sign of life of its successor.
func TestReplacedEphemeralNodeReturns(t *testing.T) {
	inWorld(t, func(w *world) {
		token := w.ephemeralToken()
		first := w.joinWith("web", token)
		w.kill(first)
		w.wait(2 * failedTTL)
		successor := w.joinWith("web", token)
		w.turnOn(first)
		if w.wait(2 * failedTTL); w.accepts(first) || !w.accepts(successor) {
			w.Fatal("the running successor has lost its name")
		}
		successor.turnOff()
		w.setMember(successor, messages.MemberLeft)
		w.setMember(first, messages.MemberAlive)
		if w.wait(2 * failedTTL); !w.accepts(first) || w.accepts(successor) {
			w.Errorf("the node has not enrolled again: %s", first.causes())
		}
	})
}

// An agent that cannot enroll again must leave, or gossip would keep its name alive. A rebuilt cluster may still get its record from a backup.
func TestEphemeralNodeWithoutAValidToken(t *testing.T) {
	revoke := func(w *world, _ *machine, token *enroll.Token) {
		w.write(wire.SystemMetadataRequestType, enroll.Tokens.Delete(token.ID))
	}
	for name, tc := range map[string]struct {
		lose           func(*world, *machine, *enroll.Token)
		absent, leaves bool
	}{
		"revoked":            {revoke, true, true},
		"deleted":            {func(w *world, m *machine, _ *enroll.Token) { w.ok(os.Remove(m.agent.TokenFile)) }, true, true},
		"revoked, but alive": {revoke, false, false},
		"a different cluster": {func(w *world, m *machine, token *enroll.Token) {
			revoke(w, m, token)
			c := w.cluster()
			c.ID = "rebuilt"
			w.write(wire.SystemMetadataRequestType, enroll.Clusters.Put("", c))
		}, true, false},
	} {
		inWorld(t, func(w *world) {
			token := w.ephemeralToken()
			m := w.joinWith("web", token)
			if tc.absent {
				w.kill(m)
			}
			tc.lose(w, m, token)
			w.wait(2 * failedTTL)
			w.turnOn(m)
			w.wait(10 * time.Second)
			if c := m.current.Load(); c.Removed != tc.leaves || (c.Lapsed != "") != tc.leaves {
				w.Errorf("%s: removed %v, %q", name, c.Removed, c.Lapsed)
			}
		})
	}
}

func TestRemovedEphemeralNodeDoesNotReturn(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.joinWith("web", w.ephemeralToken())
		w.kill(m)
		version := w.cluster().Version
		w.remove(m)
		w.wait(2 * failedTTL)
		w.turnOn(m)
		if w.wait(5 * time.Second); w.accepts(m) || !m.current.Load().Removed || w.cluster().Version == version {
			w.Error("an operator's removal must last, and rotate the gossip key")
		}
	})
}

func TestLeaseSurvivesALaggingServer(t *testing.T) {
	inWorld(t, func(w *world) {
		lagging := w.fsm.View()
		if m := w.joinWith("web", w.ephemeralToken()); enroll.IsRevoked(lagging, chainOf(m.current.Load())[0]) {
			w.Error("a server that has not applied the enrollment rejects the certificate")
		}
	})
}

func TestRotationAndEphemeralNodes(t *testing.T) {
	inWorld(t, func(w *world) {
		token := w.createToken(credentialrpc.CreateTokenRequest{FailedTTL: time.Hour})
		m := w.joinWith("web", token)
		m.turnOff()
		w.ok(w.rotate(theCA))
		if w.settles() {
			w.Fatal("the rotation does not wait for a node that is alive")
		}
		w.kill(m)
		var last *machine
		for i := 0; w.cluster().Rotation.Step != ""; i++ { // there is always a new node that has not confirmed its keys
			next := w.newMachine(fmt.Sprint("new", i), false)
			w.register(next, must(next.agent.Join(w.Context(), next.saved, token, time.Second)))
			if last != nil {
				w.kill(last)
			}
			last = next
			if w.wait(2 * time.Second); i == 30 {
				w.Fatal("the rotation waits for failed or new ephemeral nodes")
			}
		}
	})
}

func TestServerIsRebuilt(t *testing.T) {
	inWorld(t, func(w *world) {
		old, token := w.join("s2", true), w.createToken(credentialrpc.CreateTokenRequest{Server: true})
		rebuilt, version := w.newMachine("s2", true), w.cluster().Version
		joins := func(token *enroll.Token) bool {
			_ = w.tryJoin(rebuilt, token) // the leader starts to count
			w.wait(time.Minute)
			return rebuilt.stop != nil || w.tryJoin(rebuilt, token) == nil
		}
		if joins(token) {
			w.Fatal("the name of a running server was taken")
		}
		if w.kill(old); joins(token) {
			w.Fatal("the name of a server that still replicates was taken")
		}
		status := *w.cfg.Status.Load()
		status.Silence = func(string) time.Duration { return time.Minute }
		w.cfg.Status.Publish(&status)
		if err := w.tryJoin(w.newMachine("s2", false), w.ephemeralToken()); !enroll.IsFinal(err) {
			w.Errorf("a client agent with the server's name: %v", err)
		}
		if !joins(token) || w.accepts(old) || !w.accepts(rebuilt) {
			w.Fatal("the new server has not replaced the old one")
		}
		if w.wait(time.Minute); w.cluster().Version != version {
			w.Error("the replacement has started a rotation")
		}
	})
}

func TestOutdatedJoinTokens(t *testing.T) {
	inWorld(t, func(w *world) {
		expect := func(want, after string) {
			w.Helper()
			if w.wait(2 * idleInterval); actortest.Causes(w.tokenConditions.Load().Conditions) != want {
				w.Errorf("after %s: %+v, want %q", after, w.tokenConditions.Load().Conditions, want)
			}
		}
		lasting := w.createToken(credentialrpc.CreateTokenRequest{TTL: maxTTL})
		w.createToken(credentialrpc.CreateTokenRequest{TTL: time.Second, FailedTTL: failedTTL}) // unused
		w.join("used-up", false)
		for rotations := range 4 {
			expect("", fmt.Sprint(rotations, " rotations"))
			w.ok(w.rotate(theCA))
			w.settles()
		}
		expect("join-token-outdated", "4 rotations")
		w.joinWith("the-warning-is-in-time", lasting)
		for _, want := range []bool{false, true} {
			if got := w.cluster().Listed(&enroll.StoredToken{Pin: lasting.Pin}).Outdated; got != want {
				w.Errorf("the token is listed as outdated: %v, want %v", got, want)
			}
			w.ok(w.rotate(theCA))
			w.settles()
		}
		w.write(wire.SystemMetadataRequestType, enroll.Tokens.Delete(lasting.ID))

		w.joinWith("web", w.createToken(credentialrpc.CreateTokenRequest{TTL: 10 * time.Minute, FailedTTL: failedTTL}))
		w.wait(8 * time.Minute)
		expect("", "most of an ephemeral token's lifetime")
		w.wait(time.Minute)
		expect("join-token-outdated", "nine tenths")
	})
}
