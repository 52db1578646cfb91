package raft

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A leader whose certificate has expired still has its Raft connections, but cannot ask for reports.
func TestTransferWithoutReports(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.Probe = func(context.Context, string) (*wire.RaftStats, error) { return nil, errors.New("bad certificate") }
		})
		for _, named := range []bool{false, true} {
			leader, followers := leaderOf(t, all...)
			transfer := new(messages.TransferLeadership)
			if named {
				transfer.ID, transfer.Address = followers[0].cfg.NodeID, followers[0].cfg.Advertise
			}
			if _, err := do(leader, transfer); err != nil {
				t.Fatalf("transfer to %q: %v", transfer.ID, err)
			}
			if next, _ := leaderOf(t, all...); next == leader || named && next != followers[0] {
				t.Errorf("%s leads after a transfer to %q", next.cfg.NodeID, transfer.ID)
			}
		}
	})
}

func TestTransferWaitsBrieflyForLaggingSuccessor(t *testing.T) {
	for delay, want := range map[time.Duration]error{pollTimeout / 2: nil, 2 * pollTimeout: errBehind} {
		t.Run(delay.String(), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				var lagging atomic.Value // an address
				all := newCluster(t, func(c *Config) {
					overPipes(c)
					dial := c.Dial
					c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
						conn, err := dial(ctx, address)
						return slowEntry{conn, func() bool { return lagging.Load() == address }, delay}, err
					}
				})
				leader, followers := leaderOf(t, all...)
				successor, wantLeader := followers[0], followers[0]
				lagging.Store(successor.cfg.Advertise)
				leader.leads().mustPut("slow")
				_, err := do(leader, &messages.TransferLeadership{ID: successor.cfg.NodeID, Address: successor.cfg.Advertise})
				if !errors.Is(err, want) {
					t.Fatalf("the transfer: %v, want %v", err, want)
				}
				if want != nil {
					wantLeader = leader
				}
				wantLeader.awaitLeader()
				wantLeader.leads().mustPut("after")
			})
		})
	}
}
