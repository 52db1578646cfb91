package grpc

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestBuiltInGatewayListsInvalidSettings(t *testing.T) {
	for value, listed := range map[string]bool{"replace": false, "Replce": true} {
		gateway := &wire.NodeService{Kind: wire.ServiceKindIngressGateway, Proxy: wire.ConnectProxyConfig{Config: map[string]any{"forwarded_headers": value}}}
		if got := builtInStream(&proxy.Snapshot{Service: gateway}, time.Time{}).Problem; (got != "") != listed {
			t.Errorf("%s: the problem is %q", value, got)
		}
	}
}
