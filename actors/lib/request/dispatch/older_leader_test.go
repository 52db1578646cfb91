package dispatch_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// agentWithLeader returns a client agent or follower in dc1. The leader of dc is called "old", and has this version tag.
func agentWithLeader(client bool, dc, version string, rights acl.Rights) *callingAgent {
	var lan messages.Published[messages.PoolView]
	c := newCallingAgent(client, func(cfg *dispatch.Config) {
		cfg.LAN, cfg.Rights = &lan, func(acl.Caller) acl.Rights { return rights }
	})
	tags := map[string]string{"role": "consul", "dc": dc, "port": "8300", "build": "1.16.4:a", messages.VersionTag: version}
	pool := &messages.PoolView{Members: []messages.Member{{Name: "old", Addr: netip.MustParseAddr("10.0.0.1"), Status: messages.MemberAlive, Tags: tags}}}
	if c.wan.Publish(pool); dc == "dc1" {
		lan.Publish(pool)
	}
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{dc: {serverAt(dc, "10.0.0.1:8300")}}})
	c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300"})
	return c
}

func TestNewFieldsAreNotForwardedToAnOlderLeader(t *testing.T) {
	check := wire.HealthCheck{Definition: wire.HealthCheckDefinition{SessionName: "s"}}
	service := wire.NodeService{Proxy: wire.ConnectProxyConfig{Upstreams: []wire.Upstream{{DestinationPort: "sql"}}}}
	for _, at := range []struct {
		client bool
		dc     string
	}{{true, "dc1"}, {false, "dc1"}, {false, "dc2"}} {
		for _, w := range []struct {
			method endpoint.Method
			args   wire.Request
		}{
			{&endpoint.Register, &wire.RegisterRequest{Datacenter: at.dc, Check: &check}},
			{&endpoint.Register, &wire.RegisterRequest{Datacenter: at.dc, Checks: wire.HealthChecks{nil, &check}}},
			{&endpoint.Register, &wire.RegisterRequest{Datacenter: at.dc, Service: &service}},
			{&endpoint.TxnApply, &wire.TxnRequest{Datacenter: at.dc, Ops: wire.TxnOps{{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: check}}}}},
			{&endpoint.TxnApply, &wire.TxnRequest{Datacenter: at.dc, Ops: wire.TxnOps{{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Service: service}}}}},
			{&endpoint.ACLTokenSet, &wire.ACLTokenSetRequest{Datacenter: at.dc, ACLToken: wire.ACLToken{Name: "ci"}}},
			{&endpoint.ACLAuthMethodSet, &wire.ACLAuthMethodSetRequest{Datacenter: at.dc, AuthMethod: wire.ACLAuthMethod{TokenNameFormat: "x"}}},
			{&endpoint.ConfigEntryApply, &wire.ConfigEntryRequest{Datacenter: at.dc, Entry: &api.ServiceConfigEntry{RateLimits: &api.RateLimits{}}}},
		} {
			c := agentWithLeader(at.client, at.dc, "", acl.Everything)
			err := c.inv.As(anonymous).Invoke(t.Context(), w.method, w.args, w.method.NewReply())
			if err == nil || !strings.HasSuffix(err.Error(), `the server "old"`) || len(c.called) > 0 {
				t.Errorf("%+v, %s: %v, called %v", at, w.method.Name(), err, c.called)
			}
			c = agentWithLeader(at.client, at.dc, "0.2.0", acl.Everything)
			if err := c.inv.As(anonymous).Invoke(t.Context(), w.method, w.args, w.method.NewReply()); err != nil || len(c.called) != 1 {
				t.Errorf("%+v, %s after the upgrade: %v, called %v", at, w.method.Name(), err, c.called)
			}
		}
	}
}

func TestOlderServerIsNamedOnlyWithPermission(t *testing.T) {
	c := agentWithLeader(true, "dc1", "", &acl.Unresolved{Err: wire.ErrACLNotFound})
	err := c.inv.As(anonymous).AdmitForwarded(&wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{Name: "ci"}})
	if err == nil || strings.Contains(err.Error(), `"old"`) {
		t.Errorf("the error is %v", err)
	}
}
