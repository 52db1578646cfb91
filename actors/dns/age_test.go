package dns

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/messages/wire"
)

// TestStale increases the age of the state. As soon as the settings do not allow that
// age, the leader must be asked, even if the answer is in the packed cache.
func TestStale(t *testing.T) {
	fresh := func() (wire.CheckServiceNodes, *wire.Node) {
		n := &wire.Node{Node: "n", Address: "10.0.0.2"}
		return wire.CheckServiceNodes{{Node: n, Service: &wire.NodeService{Service: "web", Port: 80}}}, n
	}
	for _, tc := range []struct {
		name       string
		allowStale bool
		maxStale   time.Duration
		age        time.Duration
		down       bool
		want       string
		stale      bool
	}{
		{"defaults", true, defaultMaxStale, 0, true, "10.0.0.1", false},
		{"defaults_old_state", true, defaultMaxStale, time.Hour, true, "10.0.0.1", true},
		{"no_limit", true, 0, time.Hour, true, "10.0.0.1", true},
		{"within_max_stale", true, time.Minute, 30 * time.Second, true, "10.0.0.1", true},
		{"too_old", true, time.Minute, 2 * time.Minute, false, "10.0.0.2", false},
		{"too_old_without_a_leader", true, time.Minute, 2 * time.Minute, true, "SERVFAIL", false},
		{"lagging", true, defaultMaxStale, laggingAge, false, "10.0.0.2", false},
		{"lagging_without_a_leader", true, defaultMaxStale, laggingAge, true, "10.0.0.1", false},
		{"never_stale", false, defaultMaxStale, 0, false, "10.0.0.2", false},
		{"never_stale_without_a_leader", false, defaultMaxStale, 0, true, "SERVFAIL", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				count := countMetrics(t)
				age := time.Duration(0)
				err := error(nil)
				if tc.down {
					err = errors.New("no leader")
				}
				d := newReaderFixture(t, func(cfg *Config) {
					cfg.Limits, cfg.DNS.AllowStale, cfg.DNS.MaxStale = DefaultLimits(), tc.allowStale, tc.maxStale
					cfg.Age = func() time.Duration { return age }
					cfg.Remote = &RemoteCatalog{
						Node: func(_ context.Context, args *wire.NodeSpecificRequest) (*wire.Node, error) {
							if args.Datacenter != "dc1" || args.AllowStale != tc.allowStale {
								t.Errorf("the request is %+v", args)
							}
							_, n := fresh()
							return n, err
						},
						Instances: func(context.Context, *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
							all, _ := fresh()
							return all, err
						},
					}
				})
				d.put(t, node("n", "10.0.0.1"), service("n", "web", 80))
				if tc.allowStale { // puts the answers into the packed cache
					for range 2 {
						d.ask(t, ednsQuery("n.node.consul.", "A"))
						d.ask(t, ednsQuery("web.service.consul.", "A"))
					}
				}
				age = tc.age
				time.Sleep(ageRefresh)
				for _, name := range []string{"n.node.consul.", "web.service.consul."} {
					for range 2 {
						m, _ := d.ask(t, ednsQuery(name, "A"))
						got := dns.RcodeToString[m.Rcode]
						if len(m.Answer) == 1 {
							got = m.Answer[0].(*dns.A).A.String()
						}
						if got != tc.want {
							t.Errorf("%s is %s, want %s", name, got, tc.want)
						}
					}
				}
				want := 0
				if tc.stale {
					want = 4
				}
				if n := count("dns.stale_queries"); n != want {
					t.Errorf("%d stale answers are counted, want %d", n, want)
				}
				if tc.name == "too_old_without_a_leader" { // an answer that does not depend on the catalog
					if m, _ := d.ask(t, ednsQuery("0a000001.addr.consul.", "A")); len(m.Answer) != 1 {
						t.Errorf("the name of an address is answered with %v", m)
					}
				}
			})
		})
	}
}
