package authority

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// hasCA checks that a datacenter has the signer and settings of a CA, and trusts no other certificate and holds no other key.
func (d *datacenter) hasCA(want *connectca.State) {
	d.Helper()
	ca := d.ca()
	if !ca.Signer().Equal(want.Signer()) || !reflect.DeepEqual(ca.Config.Config, want.Config.Config) {
		d.Errorf("%s has a different signer or configuration: %v", d.name, d.log.All())
	}
	trusted := map[string]bool{}
	for _, r := range want.Roots {
		trusted[r.RootCert] = true
	}
	for _, r := range ca.Roots {
		if !trusted[r.RootCert] {
			d.Errorf("%s trusts the root %s", d.name, r.ID)
		}
	}
	for _, s := range d.fsm.View().CAProviderStates() {
		if key := s.PrivateKey.Reveal(); key != "" && key != want.Secret.PrivateKey.Reveal() {
			d.Errorf("%s holds a retired key", d.name)
		}
	}
}

// TestRestoreKeepsNewerCA restores a snapshot from before a change of the CA twice, in a primary and in a secondary datacenter.
func TestRestoreKeepsNewerCA(t *testing.T) {
	for about, change := range map[string]func(primary, d *datacenter){
		"rotation":    func(primary, _ *datacenter) { primary.rotate() },
		"pruned root": func(primary, _ *datacenter) { primary.rotate(); time.Sleep(4 * time.Hour) },
		"own key":     func(_, d *datacenter) { d.rotate() },
	} {
		for _, name := range []string{"dc1", "dc2"} {
			t.Run(about+"/"+name, func(t *testing.T) {
				pair(t, func(w *world, dc1, dc2 *datacenter) {
					d := w.all[name]
					restore := d.snapshot()
					change(dc1, d)
					before := w.connected(1, time.Minute, nil, dc1, dc2)
					for range 2 {
						want, index := d.ca(), d.index.Load()
						restore(d)
						d.hasCA(want)
						before = w.connected(1, time.Second, before, dc1, dc2)
						d.hasCA(want)
						dc2.follows(dc1)
						if ca := d.ca(); len(ca.Roots) != len(want.Roots) || ca.Active().ModifyIndex <= index {
							t.Errorf("%d roots with the index %d, want %d with an index above %d", len(ca.Roots), ca.Active().ModifyIndex, len(want.Roots), index)
						}
					}
					w.must(dc1.configure(&wire.CAConfiguration{Config: object{"PrivateKeyBits": 384}}))
					w.connected(1, time.Second, before, dc1, dc2)
				})
			})
		}
	}
}

// TestRestoreTakesSavedSettings restores snapshots that have the running keys, on the same servers and on a standby cluster.
func TestRestoreTakesSavedSettings(t *testing.T) {
	pair(t, func(w *world, dc1, _ *datacenter) {
		standby := w.start("dc3", "dc3", nil)
		standby.index.Store(1000)
		first, restore := dc1.ca(), dc1.snapshot()
		restore(standby)
		synctest.Wait()
		dc1.must(dc1.change(object{"IntermediateCertTTL": "5h"}))
		dc1.snapshot()(standby)
		synctest.Wait()
		standby.hasCA(dc1.ca())
		restore(dc1)
		synctest.Wait()
		dc1.hasCA(first)
	})
}

// TestRestoreUndoesAJoin returns a datacenter to its own trust domain.
func TestRestoreUndoesAJoin(t *testing.T) {
	pair(t, func(w *world, dc1, _ *datacenter) {
		dc3 := w.start("dc3", "dc3", nil)
		own, restore := dc3.ca(), dc3.snapshot()
		w.start("dc3", "dc1", nil)
		time.Sleep(time.Minute)
		dc3.follows(dc1)
		dc3.stop()
		restore(dc3)
		w.start("dc3", "dc3", nil)
		synctest.Wait()
		dc3.hasCA(own)
	})
}

// TestRestoreOnOtherServersTakesTheSavedCA covers servers that have the snapshot's trust domain, but not a later state of its CA.
func TestRestoreOnOtherServersTakesTheSavedCA(t *testing.T) {
	t.Run("standby", func(t *testing.T) {
		pair(t, func(w *world, dc1, _ *datacenter) {
			standby := w.start("dc3", "dc3", nil)
			standby.index.Store(1000) // indexes of different clusters are not comparable
			for _, bits := range []int{224, 384} {
				dc1.snapshot()(standby)
				w.connected(1, time.Minute, nil, dc1, standby)
				w.must(dc1.configure(&wire.CAConfiguration{Config: object{"PrivateKeyBits": bits}}))
			}
			dc1.snapshot()(standby)
			synctest.Wait()
			standby.hasCA(dc1.ca())
		})
	})
	t.Run("rebuilt primary with cluster_id", func(t *testing.T) {
		pair(t, func(w *world, dc1, _ *datacenter) {
			time.Sleep(time.Minute)
			rebuilt := w.all["dc3"]
			first, err := connectca.First(dc1.ca().Config.ClusterID, "", nil, false, time.Now())
			w.must(err)
			rebuilt.initialize(first)
			w.start("dc3", "dc3", nil).index.Store(1000)
			dc1.snapshot()(rebuilt)
			synctest.Wait()
			rebuilt.hasCA(dc1.ca())
		})
	})
	t.Run("rebuilt secondary", func(t *testing.T) {
		pair(t, func(w *world, _, dc2 *datacenter) {
			dc2.rotate()
			time.Sleep(time.Minute)
			rebuilt := w.start("dc3", "dc1", nil)
			synctest.Wait()
			dc2.snapshot()(rebuilt)
			synctest.Wait()
			rebuilt.hasCA(dc2.ca())
		})
	})
}
