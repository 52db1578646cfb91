package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

const handOverTimeout = 10 * time.Second

// raftRole is the serverRole of a real server. Only handOver depends on an actor, since any of them may be the hung one.
type raftRole struct {
	id     string
	fsm    *catalog.FSM
	status *messages.Published[messages.RaftStatus]
	raft   ask.Address[messages.Raft]
}

// serverRole returns nil on a client agent.
func (b *builder) serverRole() serverRole {
	if !b.cfg.Server {
		return nil
	}
	return &raftRole{id: b.cfg.Node.ID, fsm: b.fsm, status: &b.raft, raft: b.address(toRaft, Name)}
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
	if !slices.ContainsFunc(voters, func(v messages.RaftServer) bool { return v.ID != s.id }) {
		return errors.New("there is no other voter")
	}
	if turn < exitTurn(voters, s.id, leader) {
		return errors.New("servers exit one at a time, and this server's turn has not come yet")
	}
	if q := s.status.Load().PollVoters(context.Background()); !q.Holds() {
		return fmt.Errorf("the quorum is %d voters, and %d would remain", q.Size(), len(q.Working))
	}
	return nil
}
