package issuer

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

var seeds = flag.Uint64("seeds", 1, "the number of histories that TestGeneratedHistories runs")

// history applies random operations and faults to a world. The seed fixes their order, but not the actors' jitter.
type history struct {
	*world
	random  *rand.Rand
	members []*machine

	// Protected by the world's mutex.
	awaited  map[*machine]bool
	owners   map[string]string // identities by node name and by join token ID
	accepted map[[2]string]bool
}

func TestGeneratedHistories(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, func(w *world) {
				h := &history{
					world: w, random: rand.New(rand.NewPCG(seed, 0)),
					awaited: map[*machine]bool{w.first: true}, owners: map[string]string{}, accepted: map[[2]string]bool{},
				}
				faults := rand.New(rand.NewPCG(seed, 1))
				w.locked(func() { w.changed, w.fault = h.checkInvariants, func() fault { return fault(faults.IntN(12)) } })
				for i := 0; i < tier.Size(20, 60) && !t.Failed(); i++ {
					h.step()
					w.wait(time.Duration(h.random.IntN(5000)) * time.Millisecond)
					h.trackAwaited()
				}
				h.checkConvergence()
			})
		})
	}
}

func (h *history) step() {
	if len(h.members) < 4 {
		h.compete()
		return
	}
	i := h.random.IntN(len(h.members))
	m, keys := h.members[i], []credentialrpc.Keys{theCA, theGossipKey}[h.random.IntN(2)]
	switch h.random.IntN(12) {
	case 0:
		m.turnOff()
	case 1:
		h.locked(func() { m.diskErr = syscall.ENOSPC })
	case 2:
		h.repair(m)
		h.locked(func() { m.diskHung = make(chan struct{}) })
	case 3:
		h.locked(func() { delete(h.awaited, m) })
		if err := h.rotate(keys, m.name); err != nil && !m.server {
			h.Error(err)
		}
	case 4:
		h.locked(func() { delete(h.awaited, m) })
		h.remove(m)
		h.members = slices.Delete(h.members, i, i+1)
	case 5, 6:
		h.ok(h.rotate(keys))
	default:
		h.repair(m)
		h.turnOn(m)
	}
}

// compete lets two machines alternate in trying to join, with the same one-use token or the same name. Exactly one must succeed.
func (h *history) compete() {
	server, name := h.random.IntN(3) == 0, fmt.Sprint("node", len(h.machines))
	token := h.token(server)
	names, tokens := []string{name, name + "b"}, []*enroll.Token{token, token}
	if h.random.IntN(2) == 0 {
		names[1], tokens[1] = strings.ToUpper(name), h.token(server)
	}
	rivals, before := []*machine{h.newMachine(names[0], server), h.newMachine(names[1], server)}, len(h.members)
	h.ok(h.retry(func() (pending error) {
		for i, m := range rivals {
			if slices.Contains(h.members, m) {
				continue
			}
			if err := h.tryJoin(m, tokens[i]); err == nil {
				h.members = append(h.members, m)
			} else if waits := len(h.members) > before && strings.Contains(err.Error(), "is in use"); !waits && !enroll.IsFinal(err) {
				pending = err
			}
		}
		return pending
	}))
	if joined := len(h.members) - before; joined != 1 {
		h.Fatalf("%d of the machines %v have joined", joined, names)
	}
}

// trackAwaited includes new and skipped members in the invariants once they have caught up.
func (h *history) trackAwaited() {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.cluster()
	for _, m := range h.members {
		if must(enroll.Nodes.Get(h.fsm.View(), m.name)).Applied == c.Version && !slices.Contains(c.Rotation.Skip, m.name) {
			h.awaited[m] = true
		}
	}
}

func (h *history) checkInvariants() {
	if h.Failed() {
		return
	}
	for _, n := range must(enroll.Nodes.All(h.fsm.View())) {
		for _, key := range []string{"the name " + strings.ToLower(n.Name), "the join token " + n.JoinTokenID} {
			if owner, ok := h.owners[key]; ok && owner != n.Identity {
				h.Errorf("%s has a second owner", key)
			}
			h.owners[key] = n.Identity
		}
	}
	var all []*enroll.Credentials
	for m := range h.awaited {
		all = append(all, m.used, m.saved) // it could restart at any time
	}
	for _, a := range all {
		roots := strings.Join(a.Roots, "")
		for _, b := range all {
			pair := [2]string{roots, b.Cert}
			h.accepted[pair] = h.accepted[pair] || verify(b, rootsOf(a)) == nil
			if !h.accepted[pair] || !slices.Contains(a.GossipKeys, b.GossipKeys[0]) {
				h.Errorf("%s rejects %s (certificate accepted: %v) during %+v", a.Node, b.Node, h.accepted[pair], h.cluster().Rotation)
			}
		}
	}
}

func (h *history) checkConvergence() {
	h.locked(func() { h.fault = func() fault { return noFault } })
	for _, m := range h.members {
		h.repair(m)
		h.turnOn(m)
	}
	if !h.settles() {
		h.Fatalf("the rotation does not finish: %+v", h.cluster().Rotation)
	}
	h.wait(10 * time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	c, view := h.cluster(), h.fsm.View()
	if len(c.Roots) != 1 || len(c.GossipKeys) != 1 || len(c.Rotation.Skip) != 0 {
		h.Errorf("%d CAs, %d gossip keys and the skips %v remain", len(c.Roots), len(c.GossipKeys), c.Rotation.Skip)
	}
	for _, m := range append(h.members, h.first) {
		if m.used != m.saved || m.used.Version != c.Version || m.used.Leaf(time.Now()) == nil || m.causes() != "" ||
			view.ACLTokenBySecret(nil, m.used.AgentToken) == nil || view.ACLTokenBySecret(nil, m.used.DNSToken) == nil {
			h.Errorf("%s has not converged; conditions: %s", m.name, m.causes())
		}
	}
	for _, m := range h.machines {
		for _, b := range m.received {
			if !m.server && b.CAKey != "" {
				h.Fatalf("the client %s got the CA key", m.name)
			}
			if m != h.first && !slices.Contains(h.members, m) && b.Version != "" && (b.CAKey == c.CAKey || slices.Contains(b.GossipKeys, c.GossipKeys[0]) ||
				view.ACLTokenBySecret(nil, b.AgentToken) != nil || view.ACLTokenBySecret(nil, b.DNSToken) != nil) {
				h.Fatalf("%s was removed or rejected, but knows a key or token that is in use", m.name)
			}
		}
	}
}
