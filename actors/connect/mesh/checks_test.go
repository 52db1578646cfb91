package mesh

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/wire"
)

// TestExposedChecks checks that a proxy learns which checks to expose even if its own registration is unchanged, and loses them when
// a different service takes its destination's ID.
func TestExposedChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		own := sidecar()
		own.Proxy.DestinationServiceID = "web-1"
		f.publish("web", own)
		w := f.watch("", "")
		w.want("at first", time.Second, "port 21000")

		check := &wire.CheckType{HTTP: "http://127.0.0.1:80/", ProxyHTTP: "http://127.0.0.1:21500/"}
		expect := func(owner string, want ...*wire.CheckType) {
			view, last := *f.local.Load(), f.change
			f.change = make(chan struct{})
			view.Services = orderedtest.Of(map[string]*wire.NodeService{own.ID: own, "web-1": {ID: "web-1", Service: owner}})
			view.Exposed, view.Changed = orderedtest.Of(map[string][]*wire.CheckType{"web-1": {check}, "web-2": {{}}}), f.change
			f.local.Publish(&view)
			close(last)
			time.Sleep(time.Second)
			synctest.Wait()
			var latest proxy.Update
			for len(w.updates) > 0 {
				latest = <-w.updates
			}
			if snap := latest.Snapshot; snap == nil || !slices.Equal(snap.Inbound[0].Checks, want) {
				t.Errorf("the ID belongs to %s: the latest update is %+v, want %d checks in it", owner, latest, len(want))
			}
		}
		expect("web", check)
		expect("batch")
	})
}
