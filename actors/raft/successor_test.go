package raft

import (
	"context"
	"errors"
	"testing"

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
