package certs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// mesh is a datacenter whose certificates are valid for 100 hours, with the actor that requests them.
type mesh struct {
	t     *testing.T
	sys   *actor.ActorSystem
	actor ask.Address[messages.Certs]
	local messages.Published[messages.LocalView]

	broken atomic.Bool
	mu     sync.Mutex
	tokens []string // used to request certificates

	following int // the number of root watches
	deliver   func(id string, index uint64, err error)
}

func newMesh(t *testing.T) *mesh {
	m := &mesh{t: t, sys: actortest.System(t)}
	m.actor, _ = actortest.Parent[messages.Certs](t, m.sys, New(Config{
		Logger: zap.NewNop(), Keychain: NewKeychain("dc1", "consul."), Local: &m.local,
		IssueLeaf: func(_ context.Context, r *messages.GetLeaf) (*wire.IssuedCert, error) {
			m.mu.Lock()
			m.tokens = append(m.tokens, r.Token.Reveal())
			n := len(m.tokens)
			m.mu.Unlock()
			if m.broken.Load() {
				return nil, errors.New("no leader")
			}
			cert := &wire.IssuedCert{SerialNumber: fmt.Sprint(r.Service, n), ValidAfter: time.Now(), ValidBefore: time.Now().Add(100 * time.Hour)}
			cert.ModifyIndex = 7 // the log does not grow
			return cert, nil
		},
		FollowRoots: func(ctx context.Context, _ string, deliver func(string, uint64, error)) {
			m.following, m.deliver = m.following+1, deliver
			context.AfterFunc(ctx, func() { m.following-- })
			deliver("a", 1, nil)
		},
	}), Name)
	return m
}

// requests returns the tokens used to request certificates.
func (m *mesh) requests() []string {
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.tokens)
}

// get requests a service's certificate, blocking for an index after seen.
func (m *mesh) get(service, token string, seen uint64, wait time.Duration) <-chan messages.Leaf {
	answer := make(chan messages.Leaf, 1)
	go func() {
		ctx, cancel := context.WithTimeout(m.t.Context(), wait)
		defer cancel()
		leaf, err := ask.Do(m.t.Context(), m.actor, &messages.GetLeaf{Service: service, Datacenter: "dc1", Token: secret.Text(token), RootID: "a", RootIndex: 1, Seen: seen, Wait: ctx})
		if err != nil {
			m.t.Error(err)
		}
		answer <- leaf
	}()
	synctest.Wait()
	return answer
}

func (m *mesh) want(when string, answer <-chan messages.Leaf, serial string, isNew bool) uint64 {
	m.t.Helper()
	synctest.Wait()
	select {
	case got := <-answer:
		if got.Cert == nil || got.Cert.SerialNumber != serial || got.New != isNew {
			m.t.Errorf("%s: %+v, want %s, new %t", when, got, serial, isNew)
			return 0
		}
		return got.Cert.ModifyIndex
	default:
		m.t.Errorf("%s: no answer", when)
		return 0
	}
}

func (m *mesh) waits(when string, answer <-chan messages.Leaf) {
	m.t.Helper()
	synctest.Wait()
	select {
	case got := <-answer:
		m.t.Errorf("%s: %+v, want no answer yet", when, got)
	default:
	}
}

// TestNewRoot checks that a new root immediately gives every waiting client a new certificate.
func TestNewRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		web := m.want("the first of web", m.get("web", "", 0, time.Hour), "web1", true)
		db := m.want("the first of db", m.get("db", "", 0, time.Hour), "db2", true)
		if m.following > 0 {
			t.Error("the roots are followed although no client waits")
		}
		clients := []<-chan messages.Leaf{m.get("web", "", web, time.Hour), m.get("web", "", web, time.Hour), m.get("db", "", db, time.Hour)}
		for _, c := range clients {
			m.waits("with the old root", c)
		}
		if m.following != 1 {
			t.Errorf("the roots are followed %d times", m.following)
		}
		m.deliver("", 0, errors.New("no leader"))
		m.deliver("b", 2, nil)
		synctest.Wait()
		serials := map[string]int{}
		for _, c := range clients {
			serials[(<-c).Cert.SerialNumber]++
		}
		if n := len(m.requests()); n != 4 || len(serials) != 2 || serials["web3"]+serials["web4"] != 2 {
			t.Errorf("after %d requests to the leader, the clients have %v", n, serials)
		}
		if m.following > 0 {
			t.Error("the roots are still followed")
		}
	})
}

// TestRenewal checks that certificates are renewed in time while a client waits, and only then.
func TestRenewal(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		index := m.want("the first", m.get("web", "", 0, time.Hour), "web1", true)
		same := m.get("web", "", index, time.Hour)
		time.Sleep(59 * time.Minute)
		m.waits("before the time is up", same)
		time.Sleep(time.Minute)
		m.want("when the time is up", same, "web1", false)

		next := m.get("web", "", index, 200*time.Hour)
		time.Sleep(58 * time.Hour)
		m.waits("before it must be renewed", next)
		time.Sleep(32 * time.Hour)
		index = m.want("when it must be renewed", next, "web2", true)

		time.Sleep(200 * time.Hour)
		if n := len(m.requests()); n != 2 {
			t.Errorf("%d certificates were issued, the last ones for no client", n)
		}
		m.want("after a long time", m.get("web", "", index, time.Hour), "web3", true)
	})
}

// TestFailedRenewal checks that a retry uses another client's token. Clients keep their certificate meanwhile, even if the actor stops.
func TestFailedRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		index := m.want("the first", m.get("web", "x", 0, time.Hour), "web1", true)
		one, two := m.get("web", "one", index, 10*time.Hour), m.get("web", "two", index, 10*time.Hour)
		m.broken.Store(true)
		m.deliver("b", 2, nil)
		time.Sleep(leafRetry + time.Second)
		m.waits("after failures", one)
		if got := strings.Join(m.requests(), " "); got != "x two one" {
			t.Errorf("the tokens were %s", got)
		}
		m.broken.Store(false)
		time.Sleep(leafRetry)
		index = m.want("after that", one, "web4", true)
		m.want("after that", two, "web4", true)

		last := m.get("web", "", index, time.Hour)
		m.sys.Root.Stop(m.actor.PID())
		m.want("when the actor has stopped", last, "web4", false)
	})
}

// TestPrepareLeaf checks that only a service's first certificate is issued in advance.
func TestPrepareLeaf(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		prepare := func(service string) []string {
			m.actor.Tell(&messages.PrepareLeaf{Service: service, Datacenter: "dc1", Token: secret.Text("of " + service)})
			return m.requests()
		}
		m.broken.Store(true)
		prepare("db")
		m.broken.Store(false)
		prepare("web")
		m.want("the first request", m.get("web", "proxy", 0, 0), "web2", false)

		time.Sleep(200 * time.Hour)
		if got, want := prepare("web"), []string{"of db", "of web"}; !slices.Equal(got, want) || m.following != 0 {
			t.Errorf("certificates were requested with %q, want %q; the roots are followed %d times", got, want, m.following)
		}
	})
}

func TestIdleLeavesAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		issued := func(prefix string, services int) (n int) {
			for i := range services {
				if (<-m.get(fmt.Sprint(prefix, i), "proxy", 0, 0)).New {
					n++
				}
			}
			return n
		}
		registered := map[string]*wire.NodeService{}
		for i := range 20 {
			registered[fmt.Sprint("native", i)] = &wire.NodeService{Service: fmt.Sprint("native", i)}
			sidecar := &wire.NodeService{Service: "sidecar"}
			sidecar.Proxy.DestinationServiceName = fmt.Sprint("proxied", i)
			registered[fmt.Sprint("sidecar", i)] = sidecar
		}
		m.local.Publish(&messages.LocalView{Services: orderedtest.Of(registered)})
		issued("native", 20)
		issued("proxied", 20)
		issued("few", 100)
		time.Sleep(time.Hour)
		if issued("old", 100); issued("few", 100) != 0 {
			t.Error("a small cache evicted idle certificates")
		}
		issued("used", minLeaves)
		time.Sleep(maxLeafIdle)
		issued("used", minLeaves)
		issued("new", 200)
		if n := issued("native", 20) + issued("proxied", 20); n != 0 {
			t.Errorf("%d certificates of this agent's services were evicted", n)
		}
		if used, old := issued("used", minLeaves), issued("old", 100); used != 0 || old < 50 {
			t.Errorf("%d certificates in use were evicted, and %d of 100 idle ones", used, old)
		}
	})
}
