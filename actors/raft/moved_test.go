package raft

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
)

// TestDialEndsWhenServerMoves restarts a follower while one of the leader's dials hangs. Only a new address cancels that dial.
func TestDialEndsWhenServerMoves(t *testing.T) {
	for moves, want := range map[bool]error{true: context.Canceled, false: context.DeadlineExceeded} {
		inVirtualTime(t, func(t *testing.T) {
			var silent atomic.Value // the address of the next dial that hangs
			ended := make(chan error, 1)
			leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
				overPipes(c)
				c.DataDir = t.TempDir()
				dial := c.Dial
				c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					hangs := silent.CompareAndSwap(address, "")
					if !hangs {
						return dial(ctx, address)
					}
					<-ctx.Done()
					ended <- ctx.Err()
					return nil, ctx.Err()
				}
			})...)
			leader.mustPut("before")
			old := followers[0]
			old.stop()
			silent.Store(old.cfg.Advertise)
			await(t, "a dial hangs", func() bool { return silent.Load() == "" })

			restarted := old
			if moves {
				restarted = newServer(t, old.cfg.NodeID, func(c *Config) {
					overPipes(c)
					c.DataDir, c.Pool = old.cfg.DataDir, old.cfg.Pool
				})
			}
			leader.cfg.Pool.Publish(poolOf(leader, followers[1], restarted.start()))
			err := <-ended
			if !errors.Is(err, want) {
				t.Errorf("moved: %t; the dial ended with %v, want %v", moves, err, want)
			}
			followers[1].stop()
			leader.mustPut("after")
		})
	}
}
