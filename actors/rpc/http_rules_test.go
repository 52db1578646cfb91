package rpc

import (
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// TestEveryCommandFollowsHTTP checks that no command bypasses block_endpoints, and that none that needs a write permission bypasses
// allow_write_http_from.
func TestEveryCommandFollowsHTTP(t *testing.T) {
	blocked := newFixture(t, func(c *Config) { c.HTTPRules.BlockEndpoints = []string{"/v1/"} })
	readOnly := newFixture(t, func(c *Config) { c.HTTPRules.AllowWriteFrom = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} })
	actortest.AwaitReady(t, blocked.parent)
	actortest.AwaitReady(t, readOnly.parent)
	for _, command := range agentrpc.Commands {
		if command == agentrpc.Handshake || command == agentrpc.Stop {
			continue
		}
		c := blocked.connectWithHandshake(t)
		c.send(command, nil)
		c.wantHeader(errBlocked.Error())
		right, _ := needs(command, "n")
		if writes := strings.Contains(right.String(), ":write"); writes != routes[command].writes {
			t.Errorf("%s needs %s, but its route has writes = %t", command, right, !writes)
		} else if writes {
			c = readOnly.connectWithHandshake(t)
			c.send(command, nil)
			c.wantHeader(errRestricted.Error())
		}
	}
	c := readOnly.connectWithHandshake(t)
	c.send(agentrpc.MembersLAN)
	c.wantHeader("")
}

func TestHTTPRules(t *testing.T) {
	local := netip.MustParseAddr("127.0.0.1")
	for _, tt := range []struct {
		rules   HTTPRules
		command agentrpc.Command
		want    error
	}{
		{HTTPRules{BlockEndpoints: []string{"/v1/operator"}}, agentrpc.ListKeys, errBlocked},
		{HTTPRules{BlockEndpoints: []string{"/v1/operator"}}, agentrpc.Leave, nil},
		{HTTPRules{BlockEndpoints: []string{"/v1/agent/join/10."}}, agentrpc.Join, errBlocked},
		{HTTPRules{BlockEndpoints: []string{"/v1/agent/leave/"}}, agentrpc.Leave, nil},
		{HTTPRules{AllowWriteFrom: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}, agentrpc.Leave, nil},
	} {
		if got := tt.rules.check(tt.command, local); !errors.Is(got, tt.want) {
			t.Errorf("%s with %+v: %v, want %v", tt.command, tt.rules, got, tt.want)
		}
	}
}

func TestHandshakeForOneAgent(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.HTTPAddrs = []string{"unix:///run/a.sock", "0.0.0.0:9500", "127.0.0.2:8500"} })
	actortest.AwaitReady(t, s.parent)
	for addr, want := range map[string]string{"": "", "127.0.0.1:9500": "", "127.0.0.2:8500": "", "127.0.0.1:8500": agentrpc.OtherAgent} {
		c := s.connect(t)
		c.send(agentrpc.Handshake, &agentrpc.HandshakeRequest{Version: 1, HTTPAddr: addr})
		c.wantHeader(want)
	}
}

// TestConnectionsFollowHTTP lowers http_max_conns_per_client with a reload.
func TestConnectionsFollowHTTP(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	s.connectWithHandshake(t)
	s.connectWithHandshake(t)
	s.actor.Tell(&messages.Reconfigure{HTTP: messages.HTTPConfig{MaxConnsPerClient: 2}})
	s.actor.Unchecked[any]().Tell(&struct{}{})
	s.awaitLog(t, "WARN agent.rpc: unexpected message") // the actor has handled the Reconfigure
	s.connect(t).wantClosed()
	s.awaitLog(t, "WARN agent.rpc: too many RPC connections")
}

// TestResponseNeedsMemory lists many members while the budget is used up, and afterwards.
func TestResponseNeedsMemory(t *testing.T) {
	budget, view := memory.New(1<<20, 100<<20), &messages.PoolView{}
	for i := range 2000 {
		view.Members = append(view.Members, messages.Member{Name: "node-" + strconv.Itoa(i)})
	}
	s := newFixture(t, func(c *Config) {
		c.Memory = budget
		c.LANView.Publish(view)
	})
	actortest.AwaitReady(t, s.parent)
	other := budget.Open(netip.MustParseAddr("10.0.0.9"))
	other.Keep(2 << 20)
	c := s.connectWithHandshake(t)
	list := func() (h agentrpc.ResponseHeader, body agentrpc.MembersResponse) {
		c.send(agentrpc.MembersLAN)
		c.read(&h)
		c.read(&body)
		return h, body
	}
	if h, body := list(); !strings.Contains(h.Error, "limits.request_memory") || len(body.Members) > 0 {
		t.Errorf("without memory: %+v, %d members", h, len(body.Members))
	}
	other.Close()
	if h, body := list(); h.Error != "" || len(body.Members) != len(view.Members) {
		t.Errorf("with memory: %+v, %d members", h, len(body.Members))
	}
}
