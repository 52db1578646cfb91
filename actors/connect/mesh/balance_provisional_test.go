package mesh

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestProvisionalStreamsTakeNoSlot opens unauthorized streams for invented proxies. A real proxy is still served.
func TestProvisionalStreamsTakeNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		for _, name := range []string{"here", "second"} {
			f.register(name, &wire.NodeService{ID: "consul", Service: wire.ConsulServiceName, Port: 8300})
		}
		f.register("pod", sidecar())
		synctest.Wait()
		for i := range 10 {
			stream := &messages.Published[messages.ProxyStream]{}
			stream.Publish(&messages.ProxyStream{})
			f.mesh.Tell(&proxy.WatchProxy{
				Until: t.Context(), ID: fmt.Sprint("invented-", i), Node: "nowhere", Stream: stream, Provisional: true, Deliver: func(proxy.Update) {},
			})
		}
		f.watch("pod", "web").want("a real proxy", time.Second, "port 21000")
		if got := f.actor.balance; got.here != 1 || got.limit() != 1 {
			t.Errorf("the places are %+v, want one of one taken", got)
		}
	})
}
