package http

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAgentListsShowChanges changes one source of an item at a time, after the item has been listed.
func TestAgentListsShowChanges(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	var local messages.LocalView
	m, e := messages.Member{Name: "n"}, messages.UserEvent{ID: eventID, Name: "e"}
	proxy := func(port int) {
		local.Services.Set("p", &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "p", Port: port})
	}
	central := func(v string) {
		local.Central.Set("p", &wire.ServiceConfigResponse{ProxyConfig: map[string]any{"k": v}})
	}
	for _, step := range []struct {
		change     func()
		path, want string
	}{
		{func() { proxy(1) }, "agent/services", `"Port":1,`},
		{func() { proxy(2) }, "agent/services", `"Port":2,`},
		{func() { central("1") }, "agent/services", `"k":"1"`},
		{func() { central("2") }, "agent/services?filter=Port==2", `"k":"2"`},
		{func() { local.RefusedServices = map[string]string{"p": "denied"} }, "agent/services", `"NotInCatalog":"denied"`},
		{func() { local.Services.Delete("p") }, "agent/services", `{}`},
		{func() { m.Tags = map[string]string{"k": "1"} }, "agent/members", `"k":"1"`},
		{func() { m.Tags = map[string]string{"k": "2"} }, "agent/members", `"k":"2"`},
		{func() { m.Status = messages.MemberFailed }, "agent/members", `"Status":4`},
		{func() { e.Payload = []byte("1") }, "event/list", `"Payload":"MQ=="`},
		{func() { e.Payload = []byte("2") }, "event/list", `"Payload":"Mg=="`},
	} {
		step.change()
		s.local.view.Publish(new(local))
		s.lan.Publish(&messages.PoolView{Members: []messages.Member{m}})
		s.events.Publish(&messages.EventView{Events: []messages.UserEvent{e}})
		if got := call(a, "GET", "/v1/"+step.path, "").Body.String(); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %s, want %s", step.path, got, step.want)
		}
	}
}

// TestAgentListsReuseItems limits the allocations for each unchanged item.
func TestAgentListsReuseItems(t *testing.T) {
	const items = 200
	s := newTestAgent(t)
	a := s.api(t)
	var local messages.LocalView
	var pool messages.PoolView
	for i := range items {
		id := fmt.Sprint("n", i)
		local.Services.Set(id, &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: id})
		pool.Members = append(pool.Members, messages.Member{Name: id, Addr: netip.IPv6Loopback(), Tags: map[string]string{"a": "1", "b": "2", "c": "3"}})
	}
	s.local.view.Publish(&local)
	s.lan.Publish(&pool)
	for path, each := range map[string]float64{"agent/services": 1, "agent/services?filter=ID==n1": 4, "agent/members": 5} {
		if n := testing.AllocsPerRun(3, func() { call(a, "GET", "/v1/"+path, "") }); n > each*items {
			t.Errorf("%s: %v allocations for %d items", path, n, items)
		}
	}
}

func TestSameEventComparesEveryField(t *testing.T) {
	for i := range reflect.TypeFor[messages.UserEvent]().NumField() {
		var e messages.UserEvent
		switch f := reflect.ValueOf(&e).Elem().Field(i); {
		case f.CanInt():
			f.SetInt(1)
		case f.CanUint():
			f.SetUint(1)
		case f.Kind() == reflect.String:
			f.SetString("x")
		default:
			f.SetBytes([]byte{})
		}
		if sameEvent(e, messages.UserEvent{}) || !sameEvent(e, e) {
			t.Errorf("field %d is not compared", i)
		}
	}
}
