package serverrpc

import (
	"crypto/rand"
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestStopLeavesNoWriteInDoubt stops a server right after its drain, while clients keep writing.
func TestStopLeavesNoWriteInDoubt(t *testing.T) {
	for range 10 {
		s := startServer(t, nil)
		addr := s.addr()
		var started, writers sync.WaitGroup
		for range 8 {
			started.Add(1)
			writers.Go(func() {
				err := s.put(t.Context(), addr, rand.Text())
				started.Done()
				for err == nil || errors.Is(err, messages.ErrLeaving) {
					err = s.put(t.Context(), addr, rand.Text())
				}
				if !errors.As(err, new(*dispatch.Unsent)) {
					t.Errorf("a write cannot be repeated at another server: %v", err)
				}
			})
		}
		started.Wait()
		s.drain(t, 1)
		s.sys.Root.Stop(s.actor.PID())
		writers.Wait()
	}
}

// TestStartingServerSendsAgentsAway checks the texts after which our agents and Consul's try another server.
func TestStartingServerSendsAgentsAway(t *testing.T) {
	s := startServer(t, nil)
	if err := s.pool.Check(t.Context(), s.addr(), time.Minute, true); err != nil {
		t.Errorf("the check of a running server: %v", err)
	}
	s.status.Publish(nil)
	if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); !errors.Is(err, messages.ErrImpaired) {
		t.Errorf("the check of a starting server: %v", err)
	}
	err := s.put(t.Context(), s.addr(), "v")
	for _, want := range []error{messages.ErrNotLeader, messages.ErrNoLeader} {
		if err == nil || !strings.Contains(err.Error(), want.Error()) {
			t.Errorf("a write: %v, want %v", err, want)
		}
	}
}

// TestRequestsStayInTheirCluster connects while the server is starting, as an agent does when a wiped server returns at its address.
func TestRequestsStayInTheirCluster(t *testing.T) {
	for _, tt := range []struct {
		name, own, theirs, datacenter string
		rejected                      bool
	}{
		{"same_cluster", "a", "a", "dc1", false},
		{"other_cluster", "a", "b", "dc1", true},
		{"other_datacenter", "a", "b", "dc2", false},
		{"earlier_release", "a", "", "dc1", false},
		{"agent_without_a_cluster", "", "b", "dc1", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t, nil)
			var lan messages.Published[messages.PoolView]
			lan.Publish(&messages.PoolView{Cluster: tt.own})
			probe := actortest.NewProbe(t, s.sys, "gossip-lan")
			gossip := probe.Address[messages.Gossip](s.sys)
			s.pool = client.NewPool(client.Config{Logger: zap.NewNop(), Datacenter: tt.datacenter, LAN: &lan, GossipLAN: gossip})
			defer s.pool.Close()
			status := *s.status.Load()
			s.status.Publish(nil)
			if s.put(t.Context(), s.addr(), "v") == nil {
				t.Error("a starting server has accepted a write")
			}
			status.Cluster = func() string { return tt.theirs }
			s.status.Publish(&status)
			if err := s.put(t.Context(), s.addr(), "v"); errors.As(err, new(*dispatch.Unsent)) != tt.rejected || (err != nil) != tt.rejected {
				t.Errorf("a write: %v", err)
			}
			checked := s.pool.Check(t.Context(), s.addr(), time.Minute, false)
			if c := s.pool.Diagnose(t.Context(), s.addr(), checked, false); (c.Cause == condition.ForeignCluster) != tt.rejected {
				t.Errorf("the diagnosis: %+v", c)
			}
			gossip.Tell(&messages.ForeignServerFound{}) // the first message, unless the pool has sent one
			if got := actortest.Next[*messages.ForeignServerFound](t, probe); (got.Address == s.addr() && got.Cluster == tt.theirs) != tt.rejected {
				t.Errorf("reported as foreign: %+v", got)
			}
		})
	}
}

func TestCheckReportsDiskLatency(t *testing.T) {
	s := startServer(t, nil)
	for latency, want := range map[time.Duration]time.Duration{time.Millisecond: 0, 3010 * time.Millisecond: 3 * time.Second} {
		s.status.Publish(&messages.RaftStatus{Progress: func() messages.RaftProgress { return messages.RaftProgress{DiskLatency: latency} }})
		err := s.pool.Check(t.Context(), s.addr(), time.Minute, false)
		if got := s.pool.DiskLatency(); err != nil || got != want {
			t.Errorf("the latency is %v, %v; want %v", got, err, want)
		}
	}
}

func TestStatsReportEveryFlagOfTheProgress(t *testing.T) {
	s := startServer(t, nil)
	for field := range reflect.TypeFor[messages.RaftProgress]().Fields() {
		if field.Type.Kind() != reflect.Bool {
			continue
		}
		var progress messages.RaftProgress
		reflect.ValueOf(&progress).Elem().FieldByName(field.Name).SetBool(true)
		status := *s.status.Load()
		status.Progress = func() messages.RaftProgress { return progress }
		s.status.Publish(&status)
		if stats, err := s.pool.RaftStats(t.Context(), s.addr()); err != nil || !reflect.ValueOf(*stats).FieldByName(field.Name).Bool() {
			t.Errorf("with %s, the stats are %+v, %v", field.Name, stats, err)
		}
	}
}

func TestOtherClustersConsulSeesNoHealthyServer(t *testing.T) {
	for name, tt := range map[string]struct {
		leader, peer string
		healthy      bool
	}{
		"other_cluster":  {"self", "self", false},
		"consul_follows": {"self", "consul", true},
		"consul_leads":   {"consul", "self", true},
	} {
		t.Run(name, func(t *testing.T) {
			lan := new(messages.Published[messages.PoolView])
			tags := map[string]string{"role": "consul", "dc": "dc1", "id": "consul", "port": "8300", "ft_fs": "1"}
			lan.Publish(&messages.PoolView{Members: []messages.Member{{Name: "old", Addr: netip.IPv6Loopback(), Status: messages.MemberAlive, Tags: tags}}})
			s := startServer(t, func(c *Config) { c.LAN = lan })
			status := *s.status.Load()
			status.LeaderID, status.Peers = tt.leader, func() []messages.RaftServer { return []messages.RaftServer{{ID: tt.peer}} }
			s.status.Publish(&status)
			var stats wire.RaftStats
			err := s.pool.Call(t.Context(), s.addr(), "Status.RaftStats", &wire.EmptyReadRequest{}, &stats)
			if err != nil || (stats.LastContact != noContact) != tt.healthy {
				t.Errorf("Consul receives %+v, %v", stats, err)
			}
			if own, err := s.pool.RaftStats(t.Context(), s.addr()); err != nil || own.LastContact == noContact {
				t.Errorf("our leader receives %+v, %v", own, err)
			}
		})
	}
}
