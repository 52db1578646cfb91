package traffic

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLinkedServerNamesIgnoreCase(t *testing.T) {
	snap := snapshot()
	snap.Service.Kind, snap.Inbound = wire.ServiceKindTerminatingGateway, nil
	for _, name := range []string{"DB", "Db"} {
		behind := &proxy.LinkedService{Link: &wire.GatewayService{}, Settings: &wire.ServiceConfigResponse{}, Backend: proxy.Backend{Instances: &proxy.Instances{}}}
		snap.Inbound = append(snap.Inbound, &proxy.Inbound{Service: name, Intentions: &proxy.Intentions{}, Behind: behind})
	}
	p, sni := New(snap, nil), snap.ServiceSNI("", "DB")
	if linked := p.Listeners[terminatingListenerName].Match(sni).Linked; linked == nil || linked.Target.SNI != sni {
		t.Errorf("%s leads to %+v", sni, linked)
	}
	if problems := fmt.Sprint(p.Problems); !strings.Contains(problems, "the server name Db.") {
		t.Errorf("the problems are %s", problems)
	}
}
