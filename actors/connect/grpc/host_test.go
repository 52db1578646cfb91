package grpc

import (
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

func TestEarlierTokenCoversOnlyItsSocket(t *testing.T) {
	at := func(id, path, token, earlier string) portclaim.Claim {
		return portclaim.Claim{Use: portclaim.Use{Role: portclaim.Forwards, Host: path}, ID: id, Service: id, Token: token, EarlierToken: earlier}
	}
	view := &messages.LocalView{Claims: orderedtest.Of(map[string][]portclaim.Claim{"unix": {
		at("rotating", "/shared", "old", ""), at("elsewhere", "/other", "old", ""), at("rotated", "/other", "new", ""),
		at("unrelated", "/shared", "third", ""), at("web", "/shared", "new", "old"),
	}})}
	host := new(Host).describe(view, &wire.NodeService{ID: "web", Service: "web"}, map[string]bool{"unix": true}, func(string) bool { return true })
	for i, want := range []bool{true, false, true, false} {
		if c := host.Claims["unix"][i]; c.SameToken != want || c.Token != "" {
			t.Errorf("the proxy gets %+v, want SameToken %t and no token", c, want)
		}
	}
	if own := host.Claims["unix"][4]; own.EarlierToken != "" {
		t.Errorf("the proxy gets an earlier token: %+v", own)
	}
}
