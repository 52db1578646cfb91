package authority

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// short holds the shortest TTLs that the CA accepts.
var short = map[string]any{"LeafCertTTL": "1h", "IntermediateCertTTL": "3h"}

// pair runs a test in virtual time, with a primary datacenter and a secondary one that has its certificate.
func pair(t *testing.T, test func(w *world, dc1, dc2 *datacenter)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "dc1", "dc2", "dc3")
		dc1, dc2 := w.start("dc1", "dc1", short), w.start("dc2", "dc1", short)
		synctest.Wait()
		test(w, dc1, dc2)
	})
}

func TestSecondaryComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "dc1", "dc2")
		dc2 := w.start("dc2", "dc1", short)
		dc2.noToken.Store(true)
		time.Sleep(time.Minute)
		if _, err := dc2.sidecar(); !errors.Is(err, connectca.ErrNotReady) || !strings.Contains(err.Error(), "is waiting for the primary datacenter dc1") {
			t.Errorf("without the primary datacenter: %v", err)
		}
		dc2.logged(1, "no CA yet")
		dc1 := w.start("dc1", "dc1", short)
		time.Sleep(time.Minute)
		dc2.logged(1, `operator = "write"`)
		if !dc2.published.Load().Failing {
			t.Error("the status hides the failure")
		}
		dc2.noToken.Store(false)
		w.connected(1, maxBackoff, nil, dc1, dc2)
		dc2.logged(1, "has recovered")
		if dc2.ca().Secret.PrivateKey.Reveal() == dc1.ca().Secret.PrivateKey.Reveal() || dc2.published.Load().Failing {
			t.Error("dc2 has the key of the root, or still reports a failure")
		}
	})
}

func TestRotation(t *testing.T) {
	pair(t, func(w *world, dc1, dc2 *datacenter) {
		before := w.sidecars(nil, dc1, dc2)
		dc1.rotate()
		w.connected(2, time.Second, before, dc1, dc2)
		dc2.follows(dc1)
		w.connected(5, 40*time.Minute, nil, dc1, dc2)
		if one, two := len(dc1.ca().Roots), len(dc2.ca().Roots); one != 1 || two != 1 {
			t.Errorf("after the last leaf of the old root has expired, there are %d and %d roots", one, two)
		}
	})
}

// TestRenewal also loses the primary datacenter until the intermediate certificate has expired.
func TestRenewal(t *testing.T) {
	pair(t, func(w *world, dc1, dc2 *datacenter) {
		w.connected(7, 30*time.Minute, nil, dc1, dc2)
		dc2.logged(2, "renewed the mesh intermediate")
		dc1.stop()
		last := w.connected(4, 30*time.Minute, nil, dc2)[0]
		if end := dc2.ca().Signer().NotAfter; !last.leaf.ValidBefore.Equal(end) {
			t.Errorf("a leaf ends at %v, and its signer at %v", last.leaf.ValidBefore, end)
		}
		dc2.logged(1, "cannot update the mesh CA; its certificate is valid until")
		time.Sleep(time.Hour)
		if _, err := dc2.sidecar(); err == nil || !strings.Contains(err.Error(), "the primary datacenter has not renewed it") {
			t.Errorf("after the end: %v", err)
		}
		w.start("dc1", "dc1", nil)
		w.connected(1, maxBackoff, nil, dc1, dc2)
	})
}

// TestInterruptedChange crashes the leader before each log entry of a rotation. The next leader must complete it.
func TestInterruptedChange(t *testing.T) {
	for entry := range int64(5) {
		t.Run(fmt.Sprint(entry+1), func(t *testing.T) {
			pair(t, func(w *world, dc1, dc2 *datacenter) {
				before, id := w.sidecars(nil, dc1, dc2), dc2.ca().Secret.ID
				time.Sleep(time.Second)
				dc2.crashIn.Store(entry + 1)
				dc1.rotate()
				synctest.Wait()
				before = w.sidecars(before, dc1, dc2)
				w.start("dc2", "dc1", nil)
				w.connected(1, 2*time.Second, before, dc1, dc2)
				dc2.follows(dc1)
				if got := dc2.ca().Secret.ID; got != id || dc2.crashIn.Load() > 0 {
					t.Errorf("the secret has the ID %s, want %s; %d entries until the failure", got, id, dc2.crashIn.Load())
				}
			})
		})
	}
}

// TestDemotion demotes a datacenter that had its own root and trust domain to a secondary.
func TestDemotion(t *testing.T) {
	pair(t, func(w *world, dc1, _ *datacenter) {
		dc3 := w.start("dc3", "dc3", short)
		before := w.sidecars(nil, dc3)
		w.start("dc3", "dc1", nil)
		w.connected(3, 20*time.Second, before, dc3)
		dc3.follows(dc1)
		dc3.logged(1, "has moved from the trust domain")
		if err := w.sidecars(nil, dc1, dc3)[1].accepts(before[0]); err != nil {
			t.Errorf("a certificate from before: %v", err)
		}
		if last := w.connected(5, 40*time.Minute, nil, dc3)[0]; len(last.roots.TrustDomains()) != 1 {
			t.Errorf("in the end it trusts %v", last.roots.TrustDomains())
		}
	})
}

func TestPromotion(t *testing.T) {
	for _, old := range []string{"lost", "demoted", "not_waited_for"} {
		t.Run(old, func(t *testing.T) {
			pair(t, func(w *world, dc1, dc2 *datacenter) {
				dc3 := w.start("dc3", "dc1", short)
				before, first, all := w.connected(1, time.Second, nil, dc1, dc2, dc3), dc1.ca().Active().ID, []*datacenter{dc2, dc3}
				if old == "lost" {
					dc1.stop()
				}
				w.start("dc2", "dc2", nil)
				before = w.connected(3, time.Minute, before, all...)
				dc2.logged(1, "dc3. Set primary_datacenter")
				w.start("dc3", "dc2", nil)
				switch old {
				case "demoted":
					all = append(all, w.start("dc1", "dc2", nil))
				case "not_waited_for":
					before = w.connected(2, 20*time.Second, before, all...)
					w.must(dc2.configure(&wire.CAConfiguration{Config: short, ForceWithoutCrossSigning: true}))
				}
				w.connected(3, 20*time.Second, before, all...)
				for _, d := range all {
					d.follows(dc2)
				}
				if ca := dc2.ca(); ca.Active().ID == first || ca.Secret.IntermediateCert != "" || ca.Config.ClusterID != dc1.ca().Config.ClusterID {
					t.Errorf("dc2 has no root of its own in the same trust domain: %v", dc2.log.All())
				}
			})
		})
	}
}

// TestPromotionWithoutRoot promotes a datacenter that has never reached its primary.
func TestPromotionWithoutRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "dc1", "dc2")
		w.start("dc2", "dc1", short)
		w.connected(1, time.Second, nil, w.start("dc2", "dc2", nil))
	})
}

// TestProviderState covers the official client's tests, which write a provider state with the configuration and read it back.
func TestProviderState(t *testing.T) {
	pair(t, func(_ *world, dc1, _ *datacenter) {
		err := dc1.configure(&wire.CAConfiguration{Config: map[string]any{"test_state": map[string]any{"foo": "bar"}}})
		if got := dc1.ca().Config.State; err != nil || got["foo"] != "bar" {
			t.Errorf("the state is %v, %v", got, err)
		}
	})
}

func TestConfigureSecondary(t *testing.T) {
	pair(t, func(w *world, dc1, dc2 *datacenter) {
		dc2.rotate()
		if signer := dc2.ca().Signer(); len(signer.RawSubjectPublicKeyInfo) == len(dc1.ca().Signer().RawSubjectPublicKeyInfo) {
			t.Error("dc2 has no other kind of key")
		}
		w.sidecars(nil, dc1, dc2)
		dc1.stop()
		for settings, want := range map[[2]string]string{
			{"LeafCertTTL", "2h"}:                               "",
			{"PrivateKeyBits", "256"}:                           "the primary datacenter dc1",
			{"PrivateKey", dc1.ca().Secret.PrivateKey.Reveal()}: "-datacenter=dc1",
		} {
			err := dc2.configure(&wire.CAConfiguration{Config: map[string]any{settings[0]: settings[1]}})
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", settings[0], err, want)
			}
		}
		if leaf := w.sidecars(nil, dc2)[0].leaf; leaf.ValidBefore.Sub(leaf.ValidAfter) != 2*time.Hour {
			t.Errorf("a leaf is valid from %v to %v", leaf.ValidAfter, leaf.ValidBefore)
		}
	})
}

func TestFollower(t *testing.T) {
	pair(t, func(w *world, dc1, dc2 *datacenter) {
		dc2.status.Publish(&messages.RaftStatus{State: messages.Follower})
		dc2.actor.Tell(&messages.LeadershipChanged{})
		index := dc2.index.Load()
		dc1.rotate()
		time.Sleep(time.Minute)
		_, configured := ask.Do(w.Context(), dc2.actor, &messages.ConfigureCA{Config: &wire.CAConfiguration{}})
		_, signed := ask.Do(w.Context(), dc2.actor, &messages.SignInVault{})
		if dc2.index.Load() != index || dc2.published.Load() != nil || !errors.Is(configured, messages.ErrNotLeader) || !errors.Is(signed, messages.ErrNotLeader) {
			t.Errorf("a follower has written or published something, or answers %v and %v", configured, signed)
		}
	})
}
