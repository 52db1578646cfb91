package raft

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// TestVoterThatAnotherServerDoesNotKnow plays a sequence that once ended without a
// leader. One of three servers became a voter while another one was stopped. Then the
// third one stopped. The remaining two were a quorum, but elected no leader: the server
// with the newest log was not a voter in the peer set of the other one.
func TestVoterThatAnotherServerDoesNotKnow(t *testing.T) {
	tier.Long(t)
	all := newCluster(t, func(c *Config) { c.DataDir = t.TempDir() })
	leader, followers := leaderOf(t, all...)
	leader.leads()
	outdated, promoted := followers[0], followers[1]
	setVoter := func(voter bool) {
		t.Helper()
		peer := messages.RaftServer{ID: promoted.cfg.NodeID, Address: promoted.cfg.Advertise, Voter: voter}
		if _, err := do(leader, &messages.PutPeer{Server: peer}); err != nil {
			t.Fatal(err)
		}
	}
	setVoter(false)
	leader.mustPut("x")
	knows := func(s *testServer, voter bool) bool {
		return slices.ContainsFunc(s.status.Load().Peers(), func(p messages.RaftServer) bool { return p.ID == promoted.cfg.NodeID && p.Voter == voter })
	}
	await(t, "both followers know that it has no vote", func() bool { return knows(outdated, false) && knows(promoted, false) })
	outdated.stop()
	setVoter(true)
	leader.mustPut("y")
	await(t, "it knows that it has a vote", func() bool { return knows(promoted, true) })
	leader.stop()
	outdated.start()
	if !knows(outdated, false) {
		t.Fatal("the outdated server knows of the new voter, so this test shows nothing")
	}
	promoted.leads()
	promoted.mustPut("z")
	await(t, "the outdated server has all words", func() bool { return slices.Equal(outdated.words.get(), []string{"x", "y", "z"}) })
}

// withoutPreVotes is a connection to a server whose raft library does not know pre-votes: it
// closes the connection when one arrives.
type withoutPreVotes struct{ net.Conn }

func (c withoutPreVotes) Write(b []byte) (int, error) {
	const preVote = 4 // the first byte of the request
	if b[0] == preVote {
		return len(b), c.Close()
	}
	return c.Conn.Write(b)
}

// Read returns what a read from a connection returns that the other side has closed.
func (c withoutPreVotes) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
		err = io.EOF
	}
	return n, err
}

// TestPeersWithoutPreVotes: a leader is elected by servers that know no pre-votes, at the
// beginning, and again on connections that have carried other requests.
func TestPeersWithoutPreVotes(t *testing.T) {
	all := newCluster(t, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dialTCP(ctx, address)
			return withoutPreVotes{conn}, err
		}
	})
	leader, followers := leaderOf(t, all...)
	leader.leads()
	leader.mustPut("x")
	leader.stop()
	next, _ := leaderOf(t, followers...)
	next.leads()
	next.mustPut("y")
}

// TestPreVoteDisabled leaves one of three servers alone. Without pre-vote, each election that it loses advances its term.
func TestPreVoteDisabled(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
			overPipes(c)
			c.PreVoteDisabled = true
		})...)
		alone := followers[0]
		term := func() int {
			n, _ := strconv.Atoi(alone.status.Load().Stats()["term"])
			return n
		}
		followers[1].stop()
		leader.stop()
		before := term()
		await(t, "the term advances twice", func() bool { return term() >= before+2 })
	})
}

// TestClosedConnectionIsNotAPreVote: something accepts connections for two stopped servers and closes them, as a port mapping does.
// If that counted as their pre-votes, the third server would advance its term, and outrun candidates that can win.
func TestClosedConnectionIsNotAPreVote(t *testing.T) {
	var dials atomic.Int64
	leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			dials.Add(1)
			return dialTCP(ctx, address)
		}
	})...)
	alone := followers[0]
	followers[1].stop()
	leader.stop()
	await(t, "it has lost its leader", func() bool { return alone.status.Load().LeaderID == "" })
	term, before := alone.status.Load().Stats()["term"], dials.Load()
	const perElection = 4 // two requests to each of two servers
	await(t, "it stands for election twice", func() bool { return dials.Load() > before+2*perElection })
	if got := alone.status.Load().Stats()["term"]; got != term {
		t.Errorf("its term has advanced from %s to %s", term, got)
	}
}

// TestPeersWithoutPreVotesKeepTheirLeader: a follower that gets no heartbeats can still reach the other servers.
func TestPeersWithoutPreVotesKeepTheirLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		deaf, dial, term := followers[0], followers[0].cfg.Dial, leader.status.Load().Term
		deaf.stop()
		deaf.cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			return withoutPreVotes{conn}, err
		}
		listening.Delete(deaf.cfg.Advertise)
		deaf.start()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		asked := deaf.logs.FilterMessageSnippet("does not support pre-vote").Len()
		if now := leader.status.Load(); asked == 0 || !now.Leads() || now.Term != term {
			t.Errorf("after %d pre-votes, the leader of term %d is %s in term %d", asked, term, now.State, now.Term)
		}
	})
}
