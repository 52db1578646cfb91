package gossip

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

// TestReturnAfterLeave restarts a server without a join list. The other server may have its address in retry_join.
func TestReturnAfterLeave(t *testing.T) {
	for name, tt := range map[string]struct {
		interrupted, wiped, listed bool
		voters                     int // that remain
		want                       messages.MemberStatus
	}{
		"interrupted":        {interrupted: true, voters: 3, want: messages.MemberAlive},
		"retired":            {listed: true, voters: 2, want: messages.MemberLeft},
		"rebuilt":            {interrupted: true, wiped: true, listed: true, voters: 2, want: messages.MemberAlive},
		"replaced_and_wiped": {interrupted: true, wiped: true, listed: true, voters: 3, want: messages.MemberLeft},
		"wiped_and_unlisted": {interrupted: true, wiped: true, voters: 2, want: messages.MemberLeft},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
				cfg, other := configOn(at[0], "a", "consul"), configOn(at[1], "b", "consul")
				cfg.DataDir, cfg.Stopping = t.TempDir(), new(messages.Published[messages.LeaveStarted])
				cfg.Stopping.Publish(&messages.LeaveStarted{Begin: messages.BeginLeave{Returns: tt.interrupted}})
				cfg.ReturnFile = filepath.Join(cfg.DataDir, "return")
				if tt.listed {
					other = configOn(at[1], "b", "consul", at[0])
				}
				other.Raft = withLeader(func() (peers []messages.RaftServer) {
					for range tt.voters {
						peers = append(peers, messages.RaftServer{ID: "id-b", Voter: true})
					}
					return peers
				})
				a, b := start(t, cfg), start(t, other)
				b.join(t, a)
				time.Sleep(time.Minute)
				a.leave(t)
				a.kill(t)
				time.Sleep(2 * time.Minute)
				if got := b.status("a"); got != messages.MemberLeft {
					t.Errorf("after its leave, the server is %s", got)
				}
				if tt.wiped {
					cfg.DataDir, cfg.ReturnFile = t.TempDir(), ""
				}
				at[0].down.Store(false)
				start(t, cfg)
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				_, err := os.Stat(cfg.ReturnFile)
				if got := b.status("a"); got != tt.want || err == nil {
					t.Errorf("the server is %s, want %s; its file: %v", got, tt.want, err)
				}
			})
		})
	}
}
