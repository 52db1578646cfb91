package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// entry sets a config entry, given as JSON.
func (f *fixture) entry(text string) *fixture {
	f.t.Helper()
	e, err := configentry.DecodeJSON([]byte(text))
	if err != nil {
		f.t.Fatal(err)
	}
	return f.must(func(tx *Tx) error {
		_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
		return err
	})
}

// instanceOf registers an instance of a service with a kind on node n.
func (f *fixture) instanceOf(kind wire.ServiceKind, name string) *fixture {
	f.t.Helper()
	return f.must(func(tx *Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Datacenter: "dc1", Service: &wire.NodeService{Kind: kind, ID: name, Service: name}})
	})
}

// proxyOf registers a proxy of a service on node n.
func (f *fixture) proxyOf(name string) *fixture {
	f.t.Helper()
	return f.must(func(tx *Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Datacenter: "dc1", Service: &wire.NodeService{
			Kind: wire.ServiceKindConnectProxy, ID: name + "-proxy", Service: name + "-proxy", Proxy: wire.ConnectProxyConfig{DestinationServiceName: name},
		}})
	})
}

func TestGatewayServices(t *testing.T) {
	const (
		ingress = `{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":2,"Protocol":"HTTP","Services":[{"Name":"web","Hosts":["w"]}]},{"Port":1,"Services":[{"Name":"db"}]}]}`
		every   = `{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":1,"Services":[{"Name":"*"},{"Name":"WEB"}]},{"Port":2,"Services":[{"Name":"*"}]}]}`
		out     = `{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"*","SNI":"s"},{"Name":"db","CAFile":"c"},{"Name":"gone"}]}`
	)
	for _, tt := range []struct{ name, entry, gateway, want string }{
		{"no_entry", ingress, "other", ""},
		{"another_kind", `{"Kind":"service-defaults","Name":"in"}`, "in", ""},
		{"listeners", ingress, "IN", "db:1/tcp web:2/http[w]"},
		{"wildcard_of_a_listener", every, "in", "WEB:1/tcp db:1/tcp* db:2/tcp*"},
		{"terminating", out, "out", "db:0/(c)=service far:0/s*=destination gone:0/ web:0/s*=service"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t).instanceOf("", "db").instanceOf("", "web").instanceOf("", "consul").proxyOf("db").proxyOf("far").
				entry(`{"Kind":"service-defaults","Name":"far","Destination":{"Addresses":["far.test"],"Port":443}}`).entry(tt.entry)
			idx, found := f.View().GatewayServices(nil, tt.gateway)
			equal(t, "index", idx, 7)
			var got []string
			for _, s := range found {
				text := fmt.Sprintf("%s:%d/%s%s", s.Service.Name, s.Port, s.Protocol, s.SNI)
				if s.Hosts != nil {
					text += fmt.Sprint(s.Hosts)
				}
				if s.CAFile != "" {
					text += "(" + s.CAFile + ")"
				}
				if s.FromWildcard {
					text += "*"
				}
				if s.ServiceKind != "" {
					text += "=" + string(s.ServiceKind)
				}
				got = append(got, text)
				equal(t, "ModifyIndex", s.ModifyIndex, 7)
			}
			if _, all := f.View().AllGatewayServices(nil); len(found) > 0 && len(all) != len(found) {
				t.Errorf("all gateways have %d services, this one has %d", len(all), len(found))
			}
			equal(t, "services", strings.Join(got, " "), strings.Join(strings.Fields(tt.want), " "))
		})
	}
}

// TestIngress finds the instances of a service's ingress gateways. Watchers are woken by
// a new gateway and by a new instance of a gateway, and by nothing else.
func TestIngress(t *testing.T) {
	f := newFixture(t).instanceOf("", "web").instanceOf(wire.ServiceKindIngressGateway, "in").instanceOf("", "same-name")
	look := func(what string, index uint64, want int) memdb.WatchSet {
		t.Helper()
		ws := memdb.NewWatchSet()
		idx, nodes := f.View().CheckIngressServiceNodes(ws, "web")
		equal(t, what+": instances", len(nodes), want)
		equal(t, what+": index", idx, index)
		return ws
	}
	ws := look("no_entry", 0, 0)
	f.instanceOf("", "db")
	equal(t, "a service woke", fired(ws), false)
	f.entry(`{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":1,"Services":[{"Name":"Web"}]}]}`)
	equal(t, "the entry woke", fired(ws), true)
	ws = look("entry", 5, 1)
	f.entry(`{"Kind":"ingress-gateway","Name":"same-name","Listeners":[{"Port":1,"Services":[{"Name":"web"}]}]}`)
	equal(t, "a second entry woke", fired(ws), true)
	ws = look("entry_of_a_service_that_is_no_gateway", 6, 1)
	f.must(func(tx *Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n2", Address: "10.0.0.2", Datacenter: "dc1", Service: &wire.NodeService{Kind: wire.ServiceKindIngressGateway, ID: "in", Service: "in"}})
	})
	equal(t, "a second gateway woke", fired(ws), true)
	look("second", 7, 2)
}

// TestTerminating reaches services in the mesh through a terminating gateway. Watchers are woken when they gain or lose it, and
// the index grows.
func TestTerminating(t *testing.T) {
	f := newFixture(t).instanceOf("", "web").instanceOf("", "legacy").instanceOf(wire.ServiceKindTerminatingGateway, "out")
	last := uint64(0)
	look := func(what, service string, want ...string) memdb.WatchSet {
		t.Helper()
		ws := memdb.NewWatchSet()
		idx, nodes := f.View().CheckConnectServiceNodes(ws, service)
		var got []string
		for _, n := range nodes {
			got = append(got, n.Service.ID)
		}
		equal(t, what, strings.Join(got, " "), strings.Join(want, " "))
		if changed := f.View().LastChange(LostInstances, service); len(nodes) == 0 && last > 0 && min(idx, changed) <= last || idx < last {
			t.Errorf("%s: index %d, changed at %d, the last one was %d", what, idx, changed, last)
		}
		last = idx
		return ws
	}
	ws := look("no entry", "legacy")
	for _, step := range []struct {
		name string
		do   func()
		want []string
	}{
		{"linked", func() { f.entry(`{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"Legacy"}]}`) }, []string{"out"}},
		{"a proxy, too", func() { f.proxyOf("legacy") }, []string{"legacy-proxy", "out"}},
		{"by the wildcard", func() { f.entry(`{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"*"}]}`) }, []string{"legacy-proxy", "out"}},
		{"without the proxy", func() { f.must(func(tx *Tx) error { tx.DeleteService("n", "legacy-proxy"); return nil }) }, []string{"out"}},
		{"no longer linked", func() { f.entry(`{"Kind":"terminating-gateway","Name":"out"}`) }, nil},
		{"linked again", func() { f.entry(`{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"legacy"}]}`) }, []string{"out"}},
		{"without the gateway", func() { f.must(func(tx *Tx) error { tx.DeleteService("n", "out"); return nil }) }, nil},
		{"with the gateway", func() { f.instanceOf(wire.ServiceKindTerminatingGateway, "out") }, []string{"out"}},
		{"without the entry", func() {
			f.must(func(tx *Tx) error {
				e, err := wire.NewConfigEntry("terminating-gateway", "out")
				if err == nil {
					_, err = tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: e})
				}
				return err
			})
		}, nil},
	} {
		step.do()
		equal(t, step.name+" woke", fired(ws), true)
		ws = look(step.name, "legacy", step.want...)
	}
	f.instanceOf("", "another")
	equal(t, "an unrelated service woke", fired(ws), false)
}
