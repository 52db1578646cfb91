package certs

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestLeaves asks for the certificate of a service again and again. There is one until it must
// be renewed, and the index grows with each.
func TestLeaves(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		made, broken := 0, false
		at, _ := actortest.Parent[messages.Certs](t, actortest.System(t), New(Config{
			Logger: zap.NewNop(), Keychain: NewKeychain("dc1", "consul."),
			IssueLeaf: func(_ context.Context, r *messages.GetLeaf) (*wire.IssuedCert, error) {
				if broken {
					return nil, errors.New("no leader")
				}
				made++
				cert := &wire.IssuedCert{SerialNumber: fmt.Sprint(made), Service: r.Service, ValidAfter: time.Now(), ValidBefore: time.Now().Add(100 * time.Hour)}
				cert.ModifyIndex = 7 // the log does not grow
				return cert, nil
			},
		}), Name)
		want := func(when, serial string, index uint64, root string, rootIndex uint64) {
			t.Helper()
			got, err := ask.Do(t.Context(), at, &messages.GetLeaf{Service: "web", Datacenter: "dc1", RootID: root, RootIndex: rootIndex})
			if err != nil {
				t.Fatalf("%s: %v", when, err)
			}
			if got.Cert.SerialNumber != serial || got.Cert.ModifyIndex != index {
				t.Errorf("%s: certificate %s at index %d, want %s at %d", when, got.Cert.SerialNumber, got.Cert.ModifyIndex, serial, index)
			}
		}
		want("first", "1", 7, "a", 3)
		time.Sleep(59 * time.Hour)
		want("before it must be renewed", "1", 7, "a", 3)
		time.Sleep(31 * time.Hour)
		want("when it must be renewed", "2", 8, "a", 3)
		want("with another root", "3", 9, "b", 4)
		want("with the old root, from a server that is behind", "3", 9, "a", 3)
		gateway, err := ask.Do(t.Context(), at, &messages.GetLeaf{Service: "web", Datacenter: "dc1", Names: []string{"web.example.com"}, RootID: "b", RootIndex: 4})
		if err != nil || gateway.Cert.SerialNumber != "4" {
			t.Errorf("with another name: certificate %+v, %v; want another one", gateway.Cert, err)
		}
		want("without that name", "3", 9, "b", 4)
		broken = true
		time.Sleep(95 * time.Hour)
		want("when it cannot be renewed", "3", 9, "b", 4)
		time.Sleep(5 * time.Hour)
		if _, err := ask.Do(t.Context(), at, &messages.GetLeaf{Service: "web", Datacenter: "dc1", RootID: "b", RootIndex: 4}); err == nil {
			t.Error("an expired certificate is given out")
		}
		broken = false
		want("after that", "5", 10, "b", 4)
	})
}

// TestLeavesAreLimited issues certificates for more services than the agent remembers. It keeps that of a client that waits.
func TestLeavesAreLimited(t *testing.T) {
	l, start := leaves{}, time.Unix(0, 0)
	key := func(i int) leafKey { return leafKey{datacenter: "dc1", service: fmt.Sprint(i)} }
	for i := range maxLeaves + 1 {
		at := start.Add(time.Duration(i) * time.Hour)
		l.makeRoom(key(i), func(k leafKey) bool { return k == key(0) })
		l.add(key(i), &wire.IssuedCert{ValidAfter: at, ValidBefore: at.Add(time.Hour)}, activeRoot{"a", 1}, at, 0)
	}
	if len(l) != maxLeaves || l[key(0)] == nil || l[key(1)] != nil || l[key(maxLeaves)] == nil {
		t.Errorf("%d certificates: awaited %v, oldest %v, newest %v", len(l), l[key(0)], l[key(1)], l[key(maxLeaves)])
	}
}

// TestLeafOfWrongClock: the clock of the server that signs is days behind, so each new certificate is to be renewed at once.
func TestLeafOfWrongClock(t *testing.T) {
	l, now, key := leaves{}, time.Now(), leafKey{datacenter: "dc1", service: "web"}
	l.add(key, &wire.IssuedCert{ValidAfter: now.Add(-71 * time.Hour), ValidBefore: now.Add(time.Hour)}, activeRoot{"a", 1}, now, 0)
	if l.current(key, activeRoot{"a", 1}, now.Add(leafRetry-time.Second)) == nil {
		t.Error("the certificate is renewed without a pause")
	}
	if l.current(key, activeRoot{"a", 1}, now.Add(leafRetry)) != nil {
		t.Error("the certificate is not renewed")
	}
}
