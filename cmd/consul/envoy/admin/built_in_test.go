package admin

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// situation is web's proxy with a working path to db, until a test changes it.
type situation struct {
	BuiltIn
	target     *proxy.TargetReport
	decision   mesh.Decision
	refusal    error
	registered bool
}

func (s *situation) Decide(string, string) (mesh.Decision, error) { return s.decision, s.refusal }
func (s *situation) Registered(string) (bool, error)              { return s.registered, nil }

func TestBuiltIn(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	requests := &wire.Intention{SourceName: "web", DestinationName: "db", Permissions: []*api.IntentionPermission{{Action: "allow"}}}
	for want, change := range map[string]func(*situation){
		``: func(*situation) {},
		`No intention lets "web" connect to "db"`: func(s *situation) { s.decision = mesh.Decision{} },
		`* => db (deny) denies`: func(s *situation) {
			s.decision = mesh.Decision{By: &wire.Intention{SourceName: "*", DestinationName: "db", Action: "deny"}}
		},
		`is an L7 intention, which denies all connections`: func(s *situation) { s.decision = mesh.Decision{By: requests} },
		`cannot be read: denied`:                           func(s *situation) { s.refusal = errors.New("denied") },
		`No instance of "db" is healthy (2 registered)`:    func(s *situation) { s.target.Healthy = 0 },
		`"db" is not registered`:                           func(s *situation) { s.target.Healthy, s.target.Registered = 0, 0 },
		`"db" is registered, but has no proxy`:             func(s *situation) { s.target.Healthy, s.target.Registered, s.registered = 0, 0, true },
		`no instance of the subset "v2" of "db"`: func(s *situation) {
			s.target.Healthy, s.target.Registered, s.target.SNI = 0, 0, "v2."+s.target.SNI
		},
		`has the protocol http, and the upstream has tcp`: func(s *situation) { s.target.Tried[0].Protocol = "http" },
		`"db" at 10.0.0.1:21000 has expired`:              func(s *situation) { s.target.Tried[0].Expired = true },
		`"db" at 10.0.0.1:21000 fails: refused`:           func(s *situation) { s.target.Tried[0].Error = "refused" },
		`"web" expired at 2026-12-31T23:00:00Z`:           func(s *situation) { s.Expires = now.Add(-time.Hour) },
		`"web" has no upstream "db"`:                      func(s *situation) { s.Upstreams = nil },
		`port is taken`:                                   func(s *situation) { s.Problems = []string{"port is taken"} },
		`is not working: unknown`:                         func(s *situation) { s.Err = errors.New("unknown") },
	} {
		s := &situation{decision: mesh.Decision{Allowed: true}}
		s.Report = proxy.Report{Service: "web", Expires: now.Add(time.Hour), Upstreams: []proxy.UpstreamReport{{ID: "db", Protocol: "tcp", Targets: []proxy.TargetReport{
			{Service: "db", SNI: "db.default.dc1.internal.x.consul", Registered: 2, Healthy: 1, Tried: []proxy.Probe{{Address: "10.0.0.1:21000", Protocol: "tcp"}}},
		}}}}
		s.target = &s.Upstreams[0].Targets[0]
		change(s)
		var bad []string
		for _, f := range s.Check(s.Upstream("db", netip.Addr{}), "db", s, now) {
			if !f.OK {
				bad = append(bad, f.Text)
			}
		}
		if len(bad) != min(len(want), 1) || !strings.Contains(strings.Join(bad, ""), want) {
			t.Errorf("the faults are %q, want one with %s", bad, want)
		}
	}
}
