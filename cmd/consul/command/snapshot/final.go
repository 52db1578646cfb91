package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// fencePoll and fenceDial together are shorter than the shortest election timeout.
const fencePoll, fenceDial = 50 * time.Millisecond, 500 * time.Millisecond

// fenceSilence is how long the last server must be silent before the command stops watching it.
const fenceSilence = 3 * time.Second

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

	probe func(ctx context.Context, address string) portState
	// silent lists the servers that the result depends on, but that may only be cut off. Only the operator knows that they have stopped.
	silent []string
}

// download is Download for a cluster's last snapshot. prompt tells the operator when to stop the other servers.
func (f *fence) download(ctx context.Context, file *os.File, recipients []age.Recipient, prompt func(string)) (index uint64, err error) {
	trial, _, err := cli.RequestSnapshot(ctx, f.agent, false) // a denied token must fail before the outage
	if err != nil {
		return 0, err
	}
	trial.Close()
	if err := f.await(ctx, prompt); err != nil {
		return 0, err
	}
	if index, err = Download(ctx, f.agent, true, file, recipients); err != nil {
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
	for lastSeen := time.Now(); wallclock.Pause(ctx, fencePoll); {
		port := f.probe(ctx, f.self)
		switch {
		case port == portClosed:
			return nil
		case port == portOpen:
			lastSeen = time.Now()
		case time.Since(lastSeen) >= fenceSilence:
			f.silent = append(f.silent, f.self)
			return context.Cause(ctx)
		}
		limited, cancel := context.WithTimeout(ctx, fenceSilence)
		stats, err := f.stats(limited)
		cancel()
		if err != nil { // its HTTP API stops first
			continue
		}
		lastSeen = time.Now()
		if err := f.check(stats, index); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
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
	port := f.probe(ctx, f.self)
	if port != portOpen {
		return fmt.Errorf("cannot connect to the leader's server port %s; run this on a machine that reaches the server ports", f.self)
	}
	var names []string
	for _, s := range others {
		names = append(names, s.Node)
	}
	prompt("This server is the leader. Now stop " + strings.Join(names, ", ") + ", without `consul leave`. Keep this server running")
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
	return f.checkStopped(ctx, others)
}

// portState is the result of connecting to a server's port.
type portState int

const (
	portSilent portState = iota // its machine has stopped, or is cut off
	portOpen
	portClosed // the server has stopped
)

func probePort(ctx context.Context, address string) portState {
	conn, err := (&net.Dialer{Timeout: fenceDial}).DialContext(ctx, "tcp", address)
	switch {
	case err == nil:
		conn.Close()
		return portOpen
	case errors.Is(err, platform.ErrConnRefused):
		return portClosed
	}
	return portSilent
}

// checkStopped returns an error if a quorum is running, and records the silent servers if they could complete one.
func (f *fence) checkStopped(ctx context.Context, others []*api.RaftServer) error {
	ports := make([]portState, len(others))
	var probes sync.WaitGroup
	for i, s := range others {
		probes.Go(func() { ports[i] = f.probe(ctx, s.Address) })
	}
	probes.Wait()
	addresses := map[portState][]string{}
	for i, s := range others {
		addresses[ports[i]] = append(addresses[ports[i]], s.Address)
	}
	running, needed := addresses[portOpen], (len(others)+1)/2 // for a quorum together with this server
	if len(running)+len(addresses[portSilent]) >= needed {
		f.silent = addresses[portSilent]
	}
	if len(running) >= needed {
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
