package peering

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"
	hraft "github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

const web = "web@a:passing"

func TestExchange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		old, token := w.west.token(), w.west.token()
		w.west.says(api.PeeringStatePending, "has not used it yet")
		if err := w.east.establish(old); !errors.Is(err, endpoint.ErrTokenUsed) || w.east.View().PeeringNamed("west") != nil {
			t.Errorf("a token that a newer one has replaced: %v, and the peering must not be stored", err)
		}
		w.east.must(w.east.establish(token))
		if err := w.east.establish(token); !errors.Is(err, endpoint.ErrTokenUsed) {
			t.Errorf("a used token: %v", err)
		}
		for _, pair := range [][2]*cluster{{w.east, w.west}, {w.west, w.east}} {
			from, to := pair[0], pair[1]
			to.says(api.PeeringStateActive, "connected")
			to.imports(web)
			from.register("web", "b", wire.HealthWarning)
			from.register("db", "a", wire.HealthCritical)
			to.imports("db@a:critical", web, "web@b:warning")
			from.write(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "b"})
			to.imports("db@a:critical", web)
			from.export("db", "consul")
			to.imports("db@a:critical")
			from.export("web")
			to.imports(web)
			if bundle := to.View().TrustBundle(from.name); bundle == nil || len(bundle.RootPEMs) != 1 {
				t.Errorf("%s has the authorities %v", to.name, bundle)
			}
		}
	})
}

// TestChaos checks that imported services never vanish because of the connection, and converge within 5 s after it recovers.
func TestChaos(t *testing.T) {
	cutFor := func(d time.Duration, meanwhile ...func(*world)) func(*world, func()) {
		return func(w *world, change func()) {
			w.cut()
			change()
			for _, do := range meanwhile {
				do(w)
			}
			time.Sleep(d)
			w.east.imports(web)
			w.west.imports(web)
			w.repair()
		}
	}
	newLeaders := func(w *world) { w.east.elect(); w.west.elect() }
	faults := map[string]func(w *world, change func()){
		"a short cut":               cutFor(time.Second),
		"a cut":                     cutFor(11 * time.Second),
		"an hour":                   cutFor(time.Hour),
		"new leaders during a cut":  cutFor(time.Minute, newLeaders),
		"a new leader that dials":   func(w *world, change func()) { w.east.elect(); change() },
		"a new leader that accepts": func(w *world, change func()) { w.west.elect(); change() },
		"a restore at the dialer":   func(w *world, change func()) { w.east.save()(); change() },
		"a restore at the acceptor": func(w *world, change func()) { w.west.save()(); change() },
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := peered(t)
				time.Sleep(time.Minute)
				fault(w, func() {
					w.east.register("web", "a", wire.HealthCritical)
					w.west.register("db", "b", wire.HealthPassing)
				})
				time.Sleep(5 * time.Second)
				w.west.imports("web@a:critical")
				w.east.imports("db@b:passing", web)
				for _, c := range []*cluster{w.east, w.west} {
					if c.says(api.PeeringStateActive, "connected"); c.removals.Load() > 0 {
						t.Errorf("%s has removed something that it had imported", c.name)
					}
				}
			})
		})
	}
}

// TestRestore restores an older state on one side. Each side must then have the other's current services.
func TestRestore(t *testing.T) {
	for _, dialer := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := peered(t)
			restored, other := w.west, w.east
			if dialer {
				restored, other = other, restored
			}
			restore := restored.save()
			restored.register("forgotten", "b", wire.HealthPassing)
			other.register("new", "b", wire.HealthPassing)
			other.imports("forgotten@b:passing", web)
			restore()
			time.Sleep(5 * time.Second)
			restored.imports("new@b:passing", web)
			other.imports(web)
		})
	}
}

func TestNewStreamWritesNothingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := peered(t)
		w.west.write(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataVirtualIPs, Value: "true"}})
		for _, s := range []*wire.NodeService{
			{ID: "gate", Service: "gate", Kind: wire.ServiceKindMeshGateway, Port: 8443},
			{ID: "p", Service: "p", Kind: wire.ServiceKindConnectProxy, Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}},
		} {
			w.east.write(wire.RegisterRequestType, &wire.RegisterRequest{Node: "a", SkipNodeUpdate: true, Service: s})
		}
		synctest.Wait()
		_, proxies := w.west.View().Imported("east").CheckConnectServiceNodes(nil, "web")
		if len(proxies) != 1 || proxies[0].Service.Port != 8443 || proxies[0].Service.TaggedAddresses[wire.TaggedAddressVirtualIP].Address == "" ||
			!strings.HasPrefix(proxies[0].Service.Connect.PeerMeta.SNI[0], "web.default.default.west.external.") {
			t.Fatalf("the proxies of web are %+v, want the gateway with a virtual address", proxies)
		}
		before := w.east.View().LastIndex() + w.west.View().LastIndex()
		w.east.elect()
		time.Sleep(5 * time.Second)
		if w.west.says(api.PeeringStateActive, ""); w.east.View().LastIndex()+w.west.View().LastIndex() != before {
			t.Error("a log has new entries")
		}
	})
}

func TestExplanations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		forget, token := w.west.save(), w.west.token()
		w.cut()
		if err := w.east.establish(token); err == nil || !strings.Contains(err.Error(), "cannot be reached at 10.2.0.0:8503") {
			t.Errorf("without a network: %v", err)
		}
		w.repair()
		w.east.must(w.east.establish(token))
		w.cut()
		began := time.Now()
		time.Sleep(time.Hour)
		if why := w.east.says(api.PeeringStateFailing, "firewall"); why.Since.Sub(began) > shortHeartbeatTimeout {
			t.Errorf("the network was cut at %v, and the peering fails since %v", began, why.Since)
		}
		w.west.says(api.PeeringStateFailing, "The peer dials this cluster")
		w.west.elect()
		w.west.says(api.PeeringStateFailing, "has not connected to the current leader")
		forget()
		w.repair()
		time.Sleep(5 * time.Second)
		w.east.says(api.PeeringStateFailing, "no longer has this peering")
		w.east.imports(web)
		w.east.must(w.east.establish(w.west.token()))
		w.east.says(api.PeeringStateActive, "connected")
	})
}

func TestDeletion(t *testing.T) {
	for _, dialer := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := peered(t)
			first, second := w.west, w.east
			if dialer {
				first, second = second, first
			}
			first.deletePeering()
			first.imports()
			second.says(api.PeeringStateTerminated, "consul peering delete")
			second.imports()
			w.east.must(w.east.establish(w.west.token())) // the ended peering is used again
			second.imports(web)
			second.deletePeering()
			first.deletePeering()
		})
	}
}

// TestNoExportAfterDeletion commits a deletion and a registration in one batch, so that the watch of the service races with its
// cancellation.
func TestNoExportAfterDeletion(t *testing.T) {
	for round := range tier.Size(6, 40) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.fromDialer = func(m *wire.PeerMessage) bool {
				if m.Response != nil && bytes.Contains(m.Response.Resource.Value, []byte("late-node")) {
					t.Errorf("round %d: the peer received a later write", round)
				}
				return true
			}
			c := w.east
			c.must(c.establish(w.west.token()))
			m, args := endpoint.WriteMethod(&endpoint.PeeringDelete), wire.Request(&wire.PeeringRequest{PeerName: c.peer})
			if round%2 == 1 {
				m, args = &endpoint.ConfigEntryDelete, &wire.ConfigEntryRequest{Entry: &api.ExportedServicesConfigEntry{Name: "default"}}
			}
			body, err := m.PrepareAny(&endpoint.Env{View: c.View(), Rights: acl.Everything, Now: time.Now()}, args, m.NewReply())
			c.must(err)
			deletion, err := wire.Encode(m.EntryType(), body)
			c.must(err)
			late, err := wire.Encode(wire.RegisterRequestType, &wire.RegisterRequest{Node: "late-node", Service: &wire.NodeService{ID: "web", Service: "web"}})
			c.must(err)
			time.Sleep(time.Second)
			c.applying.Lock()
			c.index += 2
			c.ApplyBatch([]*hraft.Log{{Index: c.index - 1, Data: deletion}, {Index: c.index, Data: late}})
			c.applying.Unlock()
			time.Sleep(2 * terminateTimeout)
			w.west.imports()
		})
	}
}
