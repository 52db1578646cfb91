package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrNoMemory rejects a request that a server has no memory to read, and so has not executed. Its text begins with that of
// wire.ErrRetryElsewhere, which older agents recognize.
var ErrNoMemory = wire.NewError(wire.ErrRetryElsewhere.Error() + ": no memory to read the request")

// blockingPause is the shortest time between two tries of a blocking query on a client agent. Up to as much is added at random.
const blockingPause = 500 * time.Millisecond

// holdPause returns the time until the next try of a request that has been held for so long. For a client agent that has called
// servers in vain it grows, and a part of it is random: all agents of a datacenter call the same servers. Most of their requests
// are then blocking queries, whose clients are prepared to wait.
func (inv *Invoker) holdPause(blocking bool, held time.Duration, err error) time.Duration {
	const least = 20 * time.Millisecond
	if errors.Is(err, ErrNoMemory) { // each try sends a large request again
		return blockingPause + rand.N(blockingPause)
	}
	if !inv.cfg.Client || errors.Is(err, ErrNoServers) {
		return least
	}
	pause := held / 8
	if blocking {
		pause = max(pause, blockingPause)
	}
	return max(least, pause+rand.N(pause+1))
}

// hold retries a request for a limited time while there is no leader, no server can be
// reached, no server is known yet, or a server has no memory for it. If ctx ends first, the error also says what
// the request has waited for. The time starts again after a blocking query has waited normally.
//
// Without any server for that long, the next requests fail at once: another agent may answer their
// clients, such as the next resolver of a DNS client, which waits for 5 s.
func (inv *Invoker) hold(ctx context.Context, wait *queryWait, do func() error) error {
	try := func() error {
		err := do()
		inv.noteServers(!errors.Is(err, ErrNoServers))
		return err
	}
	err := try()
	if !holdable(err) || errors.Is(err, ErrNoServers) && (inv.aloneFor() >= inv.cfg.Hold || inv.Blocked() != nil) {
		return err
	}
	began := time.Now()
	for held := time.Duration(0); held < inv.cfg.Hold; held = time.Since(began) {
		if !wallclock.Pause(ctx, min(inv.holdPause(wait.blocks(), held, err), inv.cfg.Hold-held)) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), inv.holdExpired(err))
		}
		wait.shorten()
		before := wait.interruptions
		err = try()
		if !holdable(err) {
			return err
		}
		if wait.interruptions > before {
			began = time.Now()
		}
	}
	return inv.holdExpired(err)
}

// electionWait covers a leadership transfer, without much delay for diagnostics during an outage.
const electionWait = time.Second

// inElection reports whether there is no leader, or this server leads and has not applied its predecessor's entries yet.
func inElection(s *messages.RaftStatus) bool {
	if s.Leads() {
		return !s.Ready
	}
	return s != nil && s.LeaderID == ""
}

// awaitElection briefly holds a request that also works without a leader. It reports whether a leader appeared while it waited.
func (inv *Invoker) awaitElection(ctx context.Context) (elected bool) {
	ctx, cancel := context.WithTimeout(ctx, min(electionWait, inv.cfg.Hold))
	defer cancel()
	for s := inv.cfg.Status.Load(); inElection(s); s = inv.cfg.Status.Load() {
		select {
		case <-s.Replaced:
			elected = true
		case <-ctx.Done():
			return false
		}
	}
	return elected
}

// ErrLeft sends another agent to the next server. Consul's agents recognize only its first part; see errStarting.
var ErrLeft = fmt.Errorf("%w: %w", messages.ErrNoLeader, messages.ErrLeaving)

// leftIfDrained replaces the errors that this server's stop causes: it has canceled a blocking query, or an actor has already stopped.
// The other agent might take them for final ones.
func (r *invocation) leftIfDrained(ctx context.Context, err error) error {
	canceled := err != nil && r.blocks() && errors.Is(context.Cause(ctx), messages.ErrLeaving)
	if canceled || errors.Is(err, messages.ErrUnavailable) && r.cfg.Status.Load().CurrentProgress().Stopping {
		return ErrLeft
	}
	return err
}

// stopsWithoutLeader reports whether a held request would probably outlast the drain. Its sender would then not learn that it had no effect.
func (inv *Invoker) stopsWithoutLeader() bool {
	s := inv.cfg.Status.Load()
	return s != nil && s.LeaderAddr == "" && s.CurrentProgress().Stopping
}

// leftWithoutLeader reports whether holding a request is pointless: this server is leaving, and no leader will contact it again.
func (inv *Invoker) leftWithoutLeader() bool {
	if s := inv.cfg.Status.Load(); s == nil || s.LeaderAddr != "" || inv.cfg.LAN == nil || inv.cfg.LAN.Load() == nil {
		return false
	}
	pool := inv.cfg.LAN.Load()
	self, found := pool.Member(pool.Local)
	return found && self.Status != messages.MemberAlive
}

// errNoPeer makes another agent prefer the other servers. Its text begins with that of ErrNotLeader, which older agents recognize.
var errNoPeer = wire.NewError(messages.ErrNotLeader.Error() + " and is not in the peer set")

// rejectAsNoPeer returns errNoPeer in the form of errStarting, and with the reason why there is no leader.
func (inv *Invoker) rejectAsNoPeer() error {
	if why := inv.cfg.Status.Load().WhyNoLeader(); why != "" {
		return fmt.Errorf("%w: %w: %s", messages.ErrNoLeader, errNoPeer, why)
	}
	return fmt.Errorf("%w: %w", messages.ErrNoLeader, errNoPeer)
}

// outsidePeerSet reports whether this server knows a peer set that lacks it. After its removal, no leader contacts it again.
func (inv *Invoker) outsidePeerSet() bool {
	s := inv.cfg.Status.Load()
	if s == nil || s.Peers == nil || inv.cfg.LAN == nil || inv.cfg.LAN.Load() == nil {
		return false
	}
	pool, peers := inv.cfg.LAN.Load(), s.Peers()
	self, found := pool.Member(pool.Local)
	return found && len(peers) > 0 && !slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == self.Tags["id"] })
}

// forwardAfterLeave serves this server's own clients through the other servers, until its listeners close.
func (r *invocation) forwardAfterLeave(ctx context.Context) error {
	servers := r.servers(r.cfg.Datacenter)
	if len(servers) == 0 {
		return ErrLeft
	}
	if err := cmp.Or(r.awaitServerToken(), r.AdmitForwarded(r.args)); err != nil {
		return err
	}
	return r.tryServers(ctx, servers)
}

// noteServers records since when this agent has known no server that it could ask.
func (inv *Invoker) noteServers(known bool) {
	switch since := inv.aloneSince.Load(); {
	case known && since != nil:
		inv.aloneSince.Store(nil)
	case !known && since == nil:
		now := time.Now()
		inv.aloneSince.CompareAndSwap(nil, &now)
	}
}

// aloneFor returns for how long requests have found no server to ask.
func (inv *Invoker) aloneFor() time.Duration {
	if since := inv.aloneSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// Transient reports whether a request that failed with this error may succeed in a moment.
func Transient(err error) bool {
	_, none := errors.AsType[*unreached](err)
	return none || errors.Is(err, messages.ErrNotLeader) || errors.Is(err, ErrNoServers)
}

// holdable reports whether hold retries a request that failed with this error.
func holdable(err error) bool { return Transient(err) || errors.Is(err, ErrNoMemory) }

// holdExpired returns the error of a request that was held for too long. It says why there is
// no leader, or why it was not reached.
func (inv *Invoker) holdExpired(err error) error {
	var none *unreached
	switch {
	case errors.Is(err, ErrNoServers), errors.Is(err, ErrNoMemory), errors.Is(err, ErrUnavailable):
		return err
	case errors.As(err, &none) && inv.cfg.Client && !none.anyResponded():
		return &cutOff{"the servers", none}
	case errors.As(err, new(*Unsent)):
		return &cutOff{"the leader", err}
	case errors.As(err, &none):
		return fmt.Errorf("%w: %w", messages.ErrNoLeader, none)
	default:
		return inv.noLeader()
	}
}

func (inv *Invoker) noLeader() error {
	if inv.cfg.View().AwaitsRestore() {
		return fmt.Errorf("%w: %w", messages.ErrNoLeader, ErrAwaitsRestore)
	}
	if why := inv.cfg.Status.Load().WhyNoLeader(); why != "" {
		return fmt.Errorf("%w: %s", messages.ErrNoLeader, why)
	}
	return messages.ErrNoLeader
}
