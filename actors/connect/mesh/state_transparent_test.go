package mesh

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAddressesOfServiceWithoutChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, web := newFixture(t, true), sidecar()
		web.Proxy.Mode = string(api.ProxyModeTransparent)
		f.publish("web", web)
		w := f.watch("", "")
		w.want("at first", time.Second, "port 21000")

		f.overloaded.Store(new(endpoint.DiscoveryChainGet.Name()))
		tagged, direct := inMesh("db-1"), inMesh("db-2")
		tagged.TaggedAddresses = map[string]wire.ServiceAddress{wire.TaggedAddressClusterIP: {Address: "10.96.0.1"}}
		direct.Address, direct.Proxy.TransparentProxy.DialedDirectly = "10.0.0.7", true
		f.register("n1", tagged)
		f.register("n1", direct)
		if got := fmt.Sprint(w.snapshotAfter(time.Minute).Interception().Pending); got != "[10.96.0.1 10.0.0.7]" {
			t.Errorf("without the chain, the proxy closes connections to %s", got)
		}
		f.overloaded.Store(nil)
		if got := w.snapshotAfter(time.Minute).Interception().Pending; got != nil {
			t.Errorf("with the chain, the proxy closes connections to %s", got)
		}
	})
}
