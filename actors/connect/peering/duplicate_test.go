package peering

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// copyOf returns a new cluster with the current state of c. An isolated one has restored it as raft restores a snapshot of other
// servers; otherwise it stands for an earlier release or a copied data directory.
func (w *world) copyOf(c *cluster, isolated bool) *cluster {
	var state bytes.Buffer
	view := c.View()
	c.must(catalog.WriteState(&state, view))
	if isolated {
		record, err := c.IsolationRecord(view.LastIndex())
		c.must(err)
		state.Write(record)
	}
	other := w.newCluster("copy", c.peer, 3)
	other.index = view.LastIndex() + 1
	other.SetRestoreIndex(other.index)
	c.must(other.Restore(io.NopCloser(&state)))
	return other
}

func TestRestoredCopyIsIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := peered(t)
		restored := w.copyOf(w.east, true)
		w.east.register("db", "a", wire.HealthPassing)
		synctest.Wait()
		w.east.stop()
		time.Sleep(time.Hour)
		restored.elect()
		time.Sleep(time.Minute)
		restored.says(api.PeeringStateFailing, "consul snapshot activate")
		w.west.says(api.PeeringStateFailing, "")
		w.west.imports("db@a:passing", web)
		if err := restored.establish(w.west.token()); !errors.Is(err, endpoint.ErrIsolated) {
			t.Errorf("establishing an isolated peering: %v", err)
		}

		var was wire.SnapshotIsolation
		restored.must(restored.leader().access.Invoke(t.Context(), &endpoint.SnapshotActivate, &wire.SnapshotActivateRequest{}, &was))
		if len(was.Peers) != 1 || was.Peers[0] != "west" || was.Vault {
			t.Errorf("activated %+v, want the peer west", was)
		}
		restored.says(api.PeeringStateActive, "connected")
		w.west.imports(web)
	})
}

// asConsul drops heartbeats, which Consul sends so rarely that an acceptor cannot wait for one.
func asConsul(m *wire.PeerMessage) bool { return m.Heartbeat == nil }

// asEarlierRelease announces no message size.
func asEarlierRelease(m *wire.PeerMessage) bool {
	if m.Heartbeat != nil {
		m.Heartbeat.MaxMessage = 0
	}
	return true
}

var dialers = map[string]func(*wire.PeerMessage) bool{"current": nil, "earlier release": asEarlierRelease, "Consul": asConsul}

func eachDialer(t *testing.T, test func(w *world)) {
	for name, filter := range dialers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.fromDialer = filter
				w.east.must(w.east.establish(w.west.token()))
				test(w)
			})
		})
	}
}

func TestDuplicateDialer(t *testing.T) {
	eachDialer(t, func(w *world) {
		time.Sleep(10 * time.Second)
		duplicate := w.copyOf(w.east, false)
		w.east.register("db", "a", wire.HealthPassing)
		for i := 0; i < 60 && !w.Failed(); i++ {
			time.Sleep(time.Second)
			w.west.imports("db@a:passing", web)
			w.east.says(api.PeeringStateActive, "connected")
		}
		w.west.says(api.PeeringStateActive, "A second cluster dials")
		duplicate.says(api.PeeringStateFailing, "connected to another cluster with this cluster's identity")
		if n := w.logs.FilterMessageSnippet("two clusters dial").Len(); n != 1 || w.west.removals.Load() > 0 {
			w.Errorf("logged %d times, and removed %d imports", n, w.west.removals.Load())
		}

		w.east.must(w.east.establish(w.west.token())) // locks the duplicate out
		time.Sleep(time.Minute)
		duplicate.says(api.PeeringStateFailing, "rejected this cluster's secret")
		w.west.says(api.PeeringStateActive, "are connected")
	})
}

func TestDuplicateIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := peered(t)
		duplicate := w.copyOf(w.east, false)
		time.Sleep(time.Minute)
		w.west.says(api.PeeringStateActive, "A second cluster dials")
		duplicate.stop()
		time.Sleep(2 * duplicateMemory)
		w.west.says(api.PeeringStateActive, "are connected")
	})
}

// TestNewLeaderIsNoDuplicate changes the dialer's leader. The acceptor either sees the old stream close, or it falls silent.
func TestNewLeaderIsNoDuplicate(t *testing.T) {
	eachDialer(t, func(w *world) {
		for _, wait := range []time.Duration{0, probeTimeout} {
			time.Sleep(10 * time.Second)
			if wait > 0 {
				w.cut()
				w.repair()
			}
			w.east.elect()
			time.Sleep(wait)
			w.east.says(api.PeeringStateActive, "are connected")
			w.west.says(api.PeeringStateActive, "are connected")
		}
		w.noDuplicateLogged()
	})
}

func (w *world) noDuplicateLogged() {
	w.Helper()
	if alarms := w.logs.FilterMessageSnippet("two clusters dial").All(); len(alarms) > 0 {
		w.Errorf("false alarm: %v", alarms)
	}
}
