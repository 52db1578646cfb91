// Package issuer manages the credentials of a secure cluster while this server leads: it enrolls and removes nodes, signs client agents'
// certificates, and rotates the agent CA and the gossip key.
//
//	dispatch ──Sync, CreateToken, RevokeToken, Rotate, Remove, GetStatus──▶ issuer ──▶ raft, gossip, audit
//
// One worker per term handles one request at a time, so two agents cannot take one name, or a token's last use. All state is in the
// log, and a new leader continues wherever the last one stopped. The caller checks ACLs. The rules are in actors/lib/pki/enroll.
package issuer

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "issuer"

// Purpose describes the actor to operators.
const Purpose = "a secure cluster's join tokens, nodes and rotations"

const (
	maxQueue = 1024
	// The worker checks for due work every idleInterval, or every busyInterval during a rotation, after an operator's change, and while
	// there are ephemeral nodes.
	idleInterval = 10 * time.Second
	busyInterval = 500 * time.Millisecond
)

// Config is what the actor needs from the rest of the agent. All fields are required unless noted.
type Config struct {
	Logger     *zap.Logger
	Raft       ask.Address[messages.Raft]
	Gossip     ask.Address[messages.Gossip]
	Audit      ask.Address[messages.Audit] // optional
	Status     *messages.Published[messages.RaftStatus]
	LAN        *messages.Published[messages.PoolView]
	View       func() *state.View
	Conditions condition.Reporter // optional

	Own             *messages.Published[enroll.Credentials] // this server's, which become the cluster's if it has none
	ManagementToken secret.Text                             // created with the cluster; optional
	OtherClients    bool                                    // auto_encrypt or auto_config admits client agents that do not enroll
}

// New returns the producer of an issuer actor.
func New(cfg Config) actor.Producer {
	turn := make(chan struct{}, 1)
	return func() actor.Actor {
		a := &issuerActor{cfg: cfg, turn: turn, log: cfg.Logger.Named("consul").Named("credentials")}
		a.leading = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, Begin: a.begin, End: a.end}
		return a
	}
}

type issuerActor struct {
	cfg     Config
	log     *zap.Logger
	leading leading.Tracker
	turn    chan struct{}         // held by the running worker, which may belong to an earlier term or instance
	queue   chan messages.Refuser // to the worker; nil unless this server leads
	joins   chan messages.Refuser // the same for agents without working credentials, so that a scale-up does not delay the others
}

// Receive implements actor.Actor.
func (a *issuerActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.leading.Sync()
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.LeadershipChanged:
		a.leading.Sync()
	case *messages.NewLeader:
	case *credentialrpc.Sync:
		if msg.Request.Applied == "" {
			enqueue(a.joins, msg)
		} else {
			enqueue(a.queue, msg)
		}
	case *credentialrpc.CreateToken, *credentialrpc.RevokeToken, *credentialrpc.Rotate, *credentialrpc.Remove, *credentialrpc.GetStatus:
		enqueue(a.queue, msg.(messages.Refuser))
	case *actor.Stopping, *actor.Restarting:
		a.leading.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func enqueue(queue chan<- messages.Refuser, request messages.Refuser) {
	if queue == nil {
		request.Refuse(messages.ErrNotLeader)
		return
	}
	select {
	case queue <- request:
	default:
		request.Refuse(messages.ErrUnavailable)
	}
}

func (a *issuerActor) begin(term *leading.Term) {
	a.queue, a.joins = make(chan messages.Refuser, maxQueue), make(chan messages.Refuser, maxQueue)
	w := &worker{Config: a.cfg, log: a.log, term: term, queue: a.queue, joins: a.joins, absences: enroll.Absences{}}
	term.Go(func(context.Context) {
		a.turn <- struct{}{}
		defer func() { <-a.turn }()
		w.run()
	})
}

func (a *issuerActor) end() {
	for _, queue := range []chan messages.Refuser{a.queue, a.joins} {
		close(queue)
		for request := range queue {
			request.Refuse(messages.ErrNotLeader)
		}
	}
	a.queue, a.joins = nil, nil
}

// worker does the work of one term.
type worker struct {
	Config
	log     *zap.Logger
	term    *leading.Term
	queue   <-chan messages.Refuser
	joins   <-chan messages.Refuser
	failure string // the last error that maintain logged
	settled bool   // no proposal with an unknown outcome is in flight

	absences enroll.Absences
	arrivals enroll.Arrivals

	pool        *messages.PoolView
	poolServers []credentialrpc.ServerAddress // the servers in pool
}

func (w *worker) run() {
	defer w.Conditions.Set("rotation")
	defer w.Conditions.Set("join-tokens")
	due, hurried := time.NewTimer(0), true
	defer due.Stop()
	for {
		var request messages.Refuser
		select {
		case request = <-w.queue:
		case request = <-w.joins:
		case <-due.C:
			hurried = false
			due.Reset(w.maintain())
			continue
		}
		if request == nil { // the term has ended
			return
		}
		err := w.withCluster(func(c *enroll.Cluster) error {
			leftWork := w.handle(c, request)
			if leftWork && !hurried { // a series of changes shares one run, which reads all records
				hurried = true
				due.Reset(busyInterval)
			}
			return nil
		})
		if err != nil {
			request.Refuse(err)
		}
	}
}

// withCluster runs work once the state includes all earlier proposals. It returns a panic as an error, because no supervisor
// watches this goroutine.
func (w *worker) withCluster(work func(*enroll.Cluster) error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(w.log, "panic while managing credentials", reason)
			err = fmt.Errorf("internal error in the actor %s; see the leader's log", Name)
		}
	}()
	if !w.settled {
		if _, err := ask.Do(w.term.Context(), w.Raft, &messages.AwaitEntries{}); err != nil {
			return w.termError(err)
		}
		w.settled = true
	}
	c, err := w.cluster()
	if err != nil {
		return err
	}
	return work(c)
}

// handle responds to a request, and reports whether it may have left work for maintain.
func (w *worker) handle(cluster *enroll.Cluster, request messages.Refuser) bool {
	switch msg := request.(type) {
	case *credentialrpc.Sync:
		msg.Settle(w.sync(cluster, msg))
	case *credentialrpc.CreateToken:
		msg.Settle(w.createToken(cluster, msg))
	case *credentialrpc.RevokeToken:
		msg.Settle(messages.Unit{}, w.revokeToken(msg.ID))
	case *credentialrpc.GetStatus:
		msg.Settle(w.status(cluster))
	case *credentialrpc.Rotate:
		msg.Settle(messages.Unit{}, w.rotate(cluster, msg))
		return true
	case *credentialrpc.Remove:
		msg.Settle(w.remove(cluster, msg))
		return true
	}
	return false
}

// write commits changes to records, in order.
func (w *worker) write(changes ...*wire.SystemMetadataRequest) error {
	for _, change := range changes {
		if err := w.propose(wire.SystemMetadataRequestType, change); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) propose(t wire.MessageType, body any) error {
	_, err := w.term.Propose(w.term.Context(), t, body)
	w.settled = w.settled && err == nil
	return w.termError(err)
}

func (w *worker) termError(err error) error {
	if err != nil && w.term.Context().Err() != nil {
		return messages.ErrLeadershipLost
	}
	return err
}
