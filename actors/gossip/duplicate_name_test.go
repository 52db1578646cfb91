package gossip

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// mergedLate is the network of a joiner. Memberlist responds to a join before it merges the joiner's state, and mergedLate stalls the
// receiving member between those steps.
type mergedLate struct {
	*memTransport
	by time.Duration
}

func (n mergedLate) DialAddressTimeout(a memberlist.Address, _ time.Duration) (net.Conn, error) {
	to := n.peer(a.Addr)
	if to == nil {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	to.streams <- stalledStream{far, n}
	return near, nil
}

type stalledStream struct {
	net.Conn
	from mergedLate
}

func (s stalledStream) RemoteAddr() net.Addr { return s.from.addr() }

func (s stalledStream) Write(p []byte) (int, error) {
	defer time.Sleep(s.from.by)
	return s.Conn.Write(p)
}

// TestConcurrentJoinsWithOneName starts a second agent named b before any server has merged the first. Both joins succeed, and each
// server keeps the agent that it merged first until that agent fails.
func TestConcurrentJoinsWithOneName(t *testing.T) {
	for name, holders := range map[string][]string{"at_one_member": {"id-1"}, "at_two_members": {"id-1", "id-2"}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 2+len(holders), func(t *testing.T, at []*memTransport) {
				s0, conditions := startReporting(t, configOn(at[2], "s0", "consul"), "")
				servers := []*agent{s0}
				if len(holders) > 1 {
					servers = append(servers, start(t, configOn(at[3], "s1", "consul", at[2])))
				}
				time.Sleep(10 * time.Second)
				startB := func(n int, joins *agent) *agent {
					cfg := configOn(mergedLate{at[n-1], time.Duration(n)}, "b", "node")
					cfg.NodeID, cfg.Join = fmt.Sprint("id-", n), []string{joins.address()}
					cfg.Tags["id"] = cfg.NodeID
					return start(t, cfg)
				}
				wantHolders := func(want ...string) {
					t.Helper()
					synctest.Wait()
					var got []string
					for _, s := range servers {
						if m, _ := s.view.Load().Member("b"); m.Status == messages.MemberAlive {
							got = append(got, m.Tags["id"])
						}
					}
					if !slices.Equal(got, want) {
						t.Errorf("the servers list b as %q, want %q", got, want)
					}
				}

				first, second := startB(1, s0), startB(2, servers[len(servers)-1])
				wantHolders() // both are ready, and neither is merged
				time.Sleep(2 * time.Minute)
				wantHolders(holders...)
				if len(servers) == 1 { // no member probes the second agent, so it keeps trying to rejoin
					if log := second.log.text(); !strings.Contains(log, `node name "b" is held by`) {
						t.Errorf("the second agent has not logged the conflict:\n%s", log)
					}
					if got := conditions(); got != "join-rejected 127.0.0.1" {
						t.Errorf("the server reports %q, want the rejected join", got)
					}
				}
				first.kill(t)
				time.Sleep(3 * time.Minute)
				wantHolders(slices.Repeat([]string{"id-2"}, len(servers))...)
			})
		})
	}
}
