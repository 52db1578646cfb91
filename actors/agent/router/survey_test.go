package router

import (
	"context"
	"crypto/tls"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

type surveyCase struct {
	cause                statusrpc.Cause
	at                   string // a prefix of the affected addresses
	lasts                time.Duration
	server, down, reload bool
	noQuorum             bool
	fail                 bool   // gossip then marks all servers as failed
	want                 string // every report, each ending in a semicolon
}

func TestSurvey(t *testing.T) {
	blocked := condition.ServersUnreachable
	for name, tt := range map[string]surveyCase{
		"port_blocked":       {cause: blocked, lasts: 8 * time.Second, want: "servers-unreachable//;;"},
		"servers_fail_later": {cause: blocked, lasts: 8 * time.Second, fail: true, want: "servers-unreachable//;;"},
		"brief_fault":        {cause: blocked, lasts: 3 * time.Second},
		"servers_down":       {cause: blocked, lasts: time.Minute, down: true},
		"one_server":         {cause: blocked, lasts: time.Minute, at: "127.0.0.2", want: "server-unreachable//b;;"},
		"one_peer":           {cause: blocked, lasts: time.Minute, at: "127.0.0.2", server: true, want: "server-unreachable/b/b;;"},
		"servers_loading":    {cause: condition.CertificateRejected, lasts: 20 * time.Second},
		"no_longer_trusted":  {cause: condition.CertificateRejected, lasts: time.Minute, want: "certificate-rejected//;;"},
		"no_quorum":          {cause: condition.CertificateRejected, lasts: time.Minute, noQuorum: true},
		"old_ca_is_reloaded": {cause: condition.CAMismatch, lasts: 8 * time.Second, reload: true, want: "ca-mismatch//;;"},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, tt.run) })
	}
}

func (tt surveyCase) run(t *testing.T) {
	var lan messages.Published[messages.PoolView]
	var broken atomic.Bool
	var certificates atomic.Pointer[tls.Config]
	certificates.Store(new(tls.Config))
	view := pool("a.dc1", "b.dc1", "c.dc1")
	for i := range view.Members {
		view.Members[i].Name = view.Members[i].Name[:1]
		if tt.noQuorum && i > 0 {
			view.Members[i].Status = messages.MemberFailed
		}
	}
	view.Ping = func(messages.Member) bool { return !tt.down }
	lan.Publish(view)
	sys := actortest.System(t)
	supervisor := actortest.NewProbe(t, sys, "supervisor")
	cfg := healthy(Config{
		LAN: &lan, Routes: new(messages.Published[messages.Routes]), Client: !tt.server,
		Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
	})
	cfg.Certificates = certificates.Load
	cfg.Diagnose = func(_ context.Context, address string, _ error, fresh bool) (c statusrpc.Condition) {
		if broken.Load() && strings.HasPrefix(address, tt.at) && (fresh || !tt.reload) {
			c.Cause = tt.cause
		}
		return c
	}
	router := actortest.Spawn[messages.Router](t, sys, New(cfg), Name)
	time.Sleep(5500 * time.Millisecond)
	if broken.Store(true); tt.reload {
		certificates.Store(new(tls.Config))
	}
	time.Sleep(tt.lasts)
	broken.Store(tt.fail)
	if tt.fail {
		lan.Publish(pool())
		router.Tell(&messages.MembersChanged{})
	}
	time.Sleep(2 * time.Second)
	got := ""
	for _, msg := range supervisor.Messages() {
		if set, ok := msg.(*statusrpc.SetConditions); ok {
			for _, c := range set.Conditions {
				got += string(c.Cause) + "/" + c.Peer + "/" + c.Subject
			}
			got += ";"
		}
	}
	if got != tt.want {
		t.Errorf("reported %q, want %q", got, tt.want)
	}
}

func TestBlockedDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lan, wan messages.Published[messages.PoolView]
		var repaired atomic.Bool
		lan.Publish(pool("a.dc1"))
		wan.Publish(pool("a.dc1", "b.dc2"))
		sys := actortest.System(t)
		supervisor := actortest.NewProbe(t, sys, "supervisor")
		cfg := healthy(Config{
			LAN: &lan, WAN: &wan, Routes: new(messages.Published[messages.Routes]),
			Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
		})
		cfg.Check = func(context.Context, messages.Server, bool) error {
			if repaired.Load() {
				return nil
			}
			return context.DeadlineExceeded
		}
		router := actortest.Spawn[messages.Router](t, sys, New(cfg), Name)
		expect := func(when string, want bool) {
			time.Sleep(time.Minute)
			all := supervisor.Messages()
			if got := len(all) > 0 && all[len(all)-1].(*statusrpc.ObserveCondition).For > 0; got != want {
				t.Errorf("%s, dc2 is reported: %v", when, got)
			}
		}
		expect("before any call", false)
		router.Tell(&messages.ServerFailed{Datacenter: "dc2"})
		expect("after a failed call", true)
		repaired.Store(true)
		expect("after the repair", false)
	})
}
