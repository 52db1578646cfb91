package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
)

const (
	handOverTimeout  = 10 * time.Second
	voterPingTimeout = 2 * time.Second
)

// raftRole is the serverRole of a real server. Only handOver depends on an actor, since any of them may be the hung one.
type raftRole struct {
	id     string
	fsm    *catalog.FSM
	status *messages.Published[messages.RaftStatus]
	raft   ask.Address
	ping   func(ctx context.Context, address string) error
}

// serverRole returns nil on a client agent.
func (b *builder) serverRole() serverRole {
	if !b.cfg.Server {
		return nil
	}
	return &raftRole{id: b.cfg.Node.ID, fsm: b.fsm, status: &b.raft, raft: b.address(raft.Name), ping: b.pool.Ping}
}

func (s *raftRole) restoring() bool { return s.fsm.Restoring() }

func (s *raftRole) voters() (voters []messages.RaftServer, leader string) {
	status := s.status.Load()
	if status == nil || status.Peers == nil {
		return nil, ""
	}
	return votersOf(status.Peers()), status.LeaderID
}

func (s *raftRole) canHandOver() bool {
	voters, leader := s.voters()
	return leader == s.id && len(voters) > 1
}

func (s *raftRole) handOver() error {
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	_, err := ask.Do(ctx, s.raft, &messages.TransferLeadership{})
	return err
}

// mayExit allows an exit only if a quorum of other voters responds.
func (s *raftRole) mayExit(turn int) error {
	voters, leader := s.voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(v messages.RaftServer) bool { return v.ID == s.id })
	if len(others) == 0 {
		return errors.New("there is no other voter")
	}
	if turn < exitTurn(voters, s.id, leader) {
		return errors.New("servers exit one at a time, and this server's turn has not come yet")
	}
	ctx, cancel := context.WithTimeout(context.Background(), voterPingTimeout)
	defer cancel()
	var responding atomic.Int64
	var pings sync.WaitGroup
	for _, v := range others {
		pings.Go(func() {
			if s.ping(ctx, v.Address) == nil {
				responding.Add(1)
			}
		})
	}
	pings.Wait()
	if n, quorum := int(responding.Load()), len(voters)/2+1; n < quorum {
		return fmt.Errorf("the quorum is %d voters, and %d would remain", quorum, n)
	}
	return nil
}
