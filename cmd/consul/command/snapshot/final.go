package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lib/platform"
	"github.com/actor-consul/consul/messages/lib/wallclock"
)

// fencePoll and fenceDial together are shorter than the shortest election timeout.
const fencePoll, fenceDial = 50 * time.Millisecond, 500 * time.Millisecond

// raftStats is the part of /v1/agent/self that Consul and this project both take from the Raft library.
type raftStats struct {
	State       string `json:"state"`
	Term        uint64 `json:"term,string"`
	LastLogTerm uint64 `json:"last_log_term,string"`
	CommitIndex uint64 `json:"commit_index,string"`
}

func (s raftStats) leads() bool { return s.State == "Leader" }

// A fence shows that a snapshot has every acknowledged write: its server led until too few voters were left for any leader.
type fence struct {
	agent *api.Client
	self  string // the server's Raft address
	term  uint64 // in which the server last led
}

// downloadFinal is Download for a cluster's last snapshot. prompt tells the operator when to stop the other servers.
func downloadFinal(ctx context.Context, agent *api.Client, file *os.File, prompt func(string)) (index uint64, err error) {
	f := &fence{agent: agent}
	trial, _, err := agent.Snapshot().Save((&api.QueryOptions{}).WithContext(ctx)) // a denied token must fail before the outage
	if err != nil {
		return 0, err
	}
	trial.Close()
	if err := f.await(ctx, prompt); err != nil {
		return 0, err
	}
	if index, err = Download(ctx, agent, true, file); err != nil {
		return 0, err
	}
	if err := f.verify(ctx, index); err != nil {
		return 0, err
	}
	prompt("The snapshot is complete so far. Now stop this server")
	return index, f.awaitStop(ctx, index)
}

// awaitStop repeats verify until the server has stopped, because one more server that restarts would bring back the quorum.
func (f *fence) awaitStop(ctx context.Context, index uint64) error {
	for !isStopped(ctx, f.self) {
		if stats, err := f.stats(ctx); err == nil { // its HTTP API stops first
			if err := f.check(stats, index); err != nil {
				return err
			}
		}
		if !wallclock.Pause(ctx, fencePoll) {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (f *fence) stats(ctx context.Context) (raftStats, error) {
	var self struct{ Stats struct{ Raft raftStats } }
	_, err := f.agent.Raw().Query("/v1/agent/self", &self, (&api.QueryOptions{}).WithContext(ctx))
	return self.Stats.Raft, err
}

// otherVoters returns the voters in the server's own peer set, except itself.
func (f *fence) otherVoters(ctx context.Context) (others []*api.RaftServer, err error) {
	peers, err := f.agent.Operator().RaftGetConfiguration((&api.QueryOptions{AllowStale: true}).WithContext(ctx))
	if err != nil {
		return nil, err
	}
	for _, s := range peers.Servers {
		if s.Voter && s.Address != f.self {
			others = append(others, s)
		}
	}
	if len(others) == 0 {
		return nil, errors.New("this server is the only voter, so it accepts writes until it stops; add servers, or stop all writers and save without -final")
	}
	return others, nil
}

// await tells the operator which servers to stop, and returns when the leader has stepped down because they have.
func (f *fence) await(ctx context.Context, prompt func(string)) error {
	stats, err := f.stats(ctx)
	if err != nil {
		return err
	}
	if f.self, err = f.agent.Status().Leader(); err != nil {
		return err
	}
	if !stats.leads() {
		return fmt.Errorf("-final needs the leader's HTTP address, and the leader is %s", cmp.Or(f.self, "missing; start any stopped servers"))
	}
	others, err := f.otherVoters(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, s := range others {
		names = append(names, s.Node)
	}
	prompt("This server is the leader. Now stop " + strings.Join(names, ", ") + ", without `consul leave`")
	for stats.leads() {
		f.term = stats.Term
		if !wallclock.Pause(ctx, fencePoll) {
			return context.Cause(ctx)
		}
		if others, err = f.otherVoters(ctx); err != nil { // a server that leaves changes the quorum
			return err
		}
		if stats, err = f.stats(ctx); err != nil {
			return err
		}
	}
	return checkStopped(ctx, others)
}

// isStopped reports whether a server's port refuses connections. A server that does not respond may only be cut off.
func isStopped(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: fenceDial}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, platform.ErrConnRefused)
}

// checkStopped returns an error if a quorum may be running.
func checkStopped(ctx context.Context, others []*api.RaftServer) error {
	var running []string
	for _, s := range others {
		if !isStopped(ctx, s.Address) {
			running = append(running, s.Address)
		}
	}
	if voters := len(others) + 1; len(running)+1 > voters/2 {
		return fmt.Errorf("this server is no longer the leader, but %s may be running, so writes may continue; start all servers, and repeat this on the leader",
			strings.Join(running, ", "))
	}
	return nil
}

// verify returns an error unless a snapshot with this index has every write that the cluster has acknowledged.
func (f *fence) verify(ctx context.Context, index uint64) error {
	stats, err := f.stats(ctx)
	if err != nil {
		return err
	}
	return f.check(stats, index)
}

func (f *fence) check(stats raftStats, index uint64) error {
	switch {
	case stats.leads() || stats.LastLogTerm != f.term:
		return errors.New("the cluster has elected a leader again, so the snapshot may miss writes; repeat this on the leader, and keep the other servers stopped")
	case index < stats.CommitIndex:
		return fmt.Errorf("the snapshot ends at index %d, but the cluster has committed %d; start all servers, and repeat this on the leader", index, stats.CommitIndex)
	}
	return nil
}
