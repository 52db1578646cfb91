package gossip

import (
	"io"
	"log"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/messages"
)

// startSerf starts a Serf with an agent's settings but slower timings, because days
// pass in these tests.
func (n *memNetwork) startSerf(t *testing.T, cfg Config, extra map[string]string) *serf.Serf {
	t.Helper()
	cfg = cfg.withDefaults()
	tags := map[string]string{"role": "consul", "dc": cfg.Datacenter}
	maps.Copy(tags, extra)
	quiet := log.New(io.Discard, "", 0)
	conf := serfConfig(cfg, tags, quiet, nil)
	conf.MemberlistConfig = memberlistConfig(cfg, nil, newJoinDelegate(cfg, messages.Member{Name: cfg.NodeName}, nil), quiet)
	conf.MemberlistConfig.GossipInterval, conf.MemberlistConfig.ProbeInterval = 30*time.Second, 2*time.Minute
	conf.MemberlistConfig.PushPullInterval, conf.BroadcastTimeout = time.Hour, 5*time.Minute
	conf.MemberlistConfig.Transport = n.transport(cfg.NodeName)
	s, err := serf.Create(conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Shutdown()                 //nolint:errcheck // it returns none
		time.Sleep(20 * time.Minute) // until the last probe has given up
	})
	return s
}

// TestReapTimes checks how long Serf keeps a member that has failed or left, and
// compares that with Consul.
func TestReapTimes(t *testing.T) {
	fail := func(n *memNetwork, _ *serf.Serf) { n.transports["gone"].down.Store(true) }
	leave := func(n *memNetwork, gone *serf.Serf) {
		gone.Leave() //nolint:errcheck // awaitStatus sees the result
		n.transports["gone"].down.Store(true)
	}
	const leeway = 15 * time.Minute // a leave takes long with such timings
	tests := []struct {
		name    string
		timeout time.Duration
		tags    map[string]string
		stop    func(*memNetwork, *serf.Serf)
		want    serf.MemberStatus
		after   time.Duration
	}{
		{"failed", 0, nil, fail, serf.StatusFailed, 72 * time.Hour},
		{"failed_reconnect_timeout", 8 * time.Hour, nil, fail, serf.StatusFailed, 8 * time.Hour},
		{"failed_by_its_tag", 0, map[string]string{reconnectTag: "30m"}, fail, serf.StatusFailed, 30 * time.Minute},
		{"left", 0, nil, leave, serf.StatusLeft, 24 * time.Hour},
		{"left_reconnect_timeout", 8 * time.Hour, nil, leave, serf.StatusLeft, 24 * time.Hour},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &memNetwork{transports: map[string]*memTransport{}}
				cfg := Config{Pool: messages.LAN, NodeName: "here", Datacenter: "dc1", PoolConfig: messages.PoolConfig{ReconnectTimeout: tt.timeout}}
				here := n.startSerf(t, cfg, nil)
				cfg.NodeName = "gone"
				gone := n.startSerf(t, cfg, tt.tags)
				if _, err := gone.Join([]string{"127.0.0.1:1"}, true); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				tt.stop(n, gone)
				since := awaitStatus(t, here, tt.want)
				time.Sleep(time.Until(since.Add(tt.after)) - leeway)
				if got := statusAt(here); got != tt.want {
					t.Errorf("almost %s later it is %s, want %s", tt.after, got, tt.want)
				}
				time.Sleep(2 * leeway)
				if got := statusAt(here); got != serf.StatusNone {
					t.Errorf("%s later it is %s, want it reaped", tt.after, got)
				}
			})
		})
	}
}

// TestReconnect checks that Serf reconnects to a failed member that comes back just
// before it would be reaped.
func TestReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &memNetwork{transports: map[string]*memTransport{}}
		cfg := Config{Pool: messages.LAN, NodeName: "here", Datacenter: "dc1"}
		here := n.startSerf(t, cfg, nil)
		cfg.NodeName = "gone"
		if _, err := n.startSerf(t, cfg, nil).Join([]string{"127.0.0.1:1"}, true); err != nil {
			t.Fatal(err)
		}
		n.transports["gone"].down.Store(true)
		awaitStatus(t, here, serf.StatusFailed)
		time.Sleep(71 * time.Hour)
		n.transports["gone"].down.Store(false)
		time.Sleep(10 * time.Minute)
		if got := statusAt(here); got != serf.StatusAlive {
			t.Errorf("it is %s, want it alive", got)
		}
	})
}

// awaitStatus waits until the member "gone" has a status, and returns when that was.
func awaitStatus(t *testing.T, at *serf.Serf, want serf.MemberStatus) time.Time {
	t.Helper()
	for range 3600 {
		if statusAt(at) == want {
			return time.Now()
		}
		time.Sleep(time.Second)
	}
	t.Fatalf("within an hour it is %s, want %s", statusAt(at), want)
	return time.Time{}
}

func statusAt(at *serf.Serf) serf.MemberStatus {
	for _, m := range at.Members() {
		if m.Name == "gone" {
			return m.Status
		}
	}
	return serf.StatusNone
}
