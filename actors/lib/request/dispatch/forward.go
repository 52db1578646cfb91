package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The reasons for which no server was asked. Clients match the texts.
var (
	// ErrNoServers is returned by a client agent that knows no server of its
	// datacenter.
	ErrNoServers = wire.ErrNoServers
	// ErrNoPath is returned for a datacenter that is not known.
	ErrNoPath = wire.ErrNoDCPath
	// ErrUnavailable is returned for a datacenter none of whose servers was reached.
	// The error that wraps it names the servers, and why each was not reached.
	ErrUnavailable = wire.ErrDCNotAvailable
)

// DatacenterUnreachable reports whether an error says that the local servers cannot reach a remote datacenter.
func DatacenterUnreachable(err error) bool {
	return errors.Is(err, ErrNoPath) || errors.Is(err, ErrUnavailable)
}

// otherLeader returns the address of the leader, if the leader has to answer and is
// another server. This server answers a stale read itself, unless it has no state yet, lags, or does
// not know the caller's token: the token may be newer than its state. An operation may also turn out to need the leader.
func (r *invocation) otherLeader() string {
	s := r.cfg.Status.Load()
	if r.cfg.Call == nil || s == nil || s.Leads() {
		return ""
	}
	if r.args.AllowStaleRead() && !r.leaderOnly && r.HasState() && !s.IsLagging() && !r.TokenUnknown() {
		return ""
	}
	return s.LeaderAddr
}

// TokenUnknown reports whether the token of the caller does not exist.
func (a Access) TokenUnknown() bool { return isUnknownToken(a.Rights()) }

func isUnknownToken(rights acl.Rights) bool {
	u, ok := rights.(*acl.Unresolved)
	return ok && errors.Is(u.Err, wire.ErrACLNotFound)
}

// staleReadServers returns the servers that can answer a stale read while this one has no state
// yet, right after a start, and there is no leader.
func (r *invocation) staleReadServers() []messages.Server {
	s := r.cfg.Status.Load()
	if r.forAgent || r.cfg.Call == nil || s == nil || s.Leads() || !r.args.AllowStaleRead() || r.HasState() {
		return nil
	}
	return r.servers(r.cfg.Datacenter)
}

// forwardToServer has a server of this datacenter execute the request, for a client agent. The replica of the agent answers a
// read that allows it, if it is current or no server can answer.
func (r *invocation) forwardToServer(ctx context.Context) error {
	try := func() error {
		metric.ClientRequest.Add(1)
		servers := r.servers(r.cfg.Datacenter)
		if len(servers) == 0 {
			metric.ClientFailed.Add(1)
			return r.explainBlocked(r.NoServers())
		}
		if err := endpoint.ErrorAtConsul(r.method); err != nil {
			servers = slices.DeleteFunc(slices.Clone(servers), func(s messages.Server) bool { return s.Consul })
			if len(servers) == 0 {
				return err
			}
		}
		return r.tryUnlessBlocked(ctx, servers)
	}
	if r.is(endpoint.AnyServer) || r.hasFallback {
		return try() // not held: a client uses it to find out whether there is a server, or gets a cached reply
	}
	if read, ok := r.method.(endpoint.ReadMethod); ok && r.replicaMayAnswer() {
		if !r.replicaIsCurrent() {
			if err := try(); !Transient(err) && !errors.Is(err, messages.ErrNoLeader) {
				return err
			}
		}
		opts := *optionsOf(r.args)
		opts.AllowStale = true
		if err := r.read(ctx, read, &opts); r.cfg.View().LastIndex() > 0 {
			return err // the request is not held: the replica would give the same answer later
		}
		r.shared, r.outcome = nil, Outcome{} // the replica was dropped meanwhile, so the result may be that of an empty catalog
		reflect.ValueOf(r.reply).Elem().SetZero()
	}
	return r.hold(ctx, &r.wait, try)
}

// NoServers returns the error of a client agent that has no server to ask. It names the
// servers that have failed.
func (inv *Invoker) NoServers() error {
	var gone []string
	for _, s := range inv.routes().Failed[inv.cfg.Datacenter] {
		gone = append(gone, fmt.Sprintf("%s (%s)", s.Name, s.Addr))
	}
	if len(gone) == 0 {
		return fmt.Errorf("%w: this agent has not found any; join one with `consul join ADDRESS` or -retry-join", ErrNoServers)
	}
	return fmt.Errorf("%w: all have failed: %s", ErrNoServers, strings.Join(gone, ", "))
}

// forwardToDatacenter has a server of another datacenter execute the request.
func (r *invocation) forwardToDatacenter(ctx context.Context, dc string) error {
	servers, err := r.serversOf(dc)
	if err != nil {
		return r.explainAbsence(dc, err)
	}
	if len(servers) == 0 {
		return r.forwardToServer(ctx) // a server of this datacenter forwards it
	}
	r.hideLocalToken()
	metric.RPCCrossDC.With(dc).Add(1)
	err = unavailable(r.tryServers(ctx, servers))
	if Transient(err) && r.wait.interruptions > 0 { // the datacenter was reachable a moment ago
		err = r.hold(ctx, &r.wait, func() error { return r.tryDatacenter(ctx, dc) })
	}
	return r.explainAbsence(dc, err)
}

// tryDatacenter calls the current servers of another datacenter.
func (r *invocation) tryDatacenter(ctx context.Context, dc string) error {
	servers, err := r.serversOf(dc)
	if err != nil {
		return err
	}
	return unavailable(r.tryServers(ctx, servers))
}

// serversOf returns the servers of another datacenter that this agent can call. A client agent
// is not in the WAN pool and has none: the servers of its datacenter forward its requests. On a
// server, the error says that the datacenter is unknown, or which of its servers have failed.
func (inv *Invoker) serversOf(dc string) ([]messages.Server, error) {
	routes := inv.routes()
	servers, lost := routes.Servers[dc], routes.Failed[dc]
	switch {
	case len(servers) > 0 || inv.cfg.Client:
		return servers, nil
	case len(lost) == 0:
		return nil, ErrNoPath
	}
	failed := &unreached{}
	for _, s := range lost {
		failed.add(s, errGossipFailed)
	}
	return nil, unavailable(failed)
}

// errGossipFailed is the reason for not calling a server that the WAN pool has marked as failed.
var errGossipFailed = errors.New("the server is marked as failed in the WAN pool")

// unavailable returns the error for a datacenter of which no server was reached.
func unavailable(err error) error {
	var none *unreached
	if errors.As(err, &none) {
		return fmt.Errorf("%w: %w", ErrUnavailable, none)
	}
	return err
}

// unreached is the error of a request that reached no server. Nothing was done.
type unreached struct{ tried []triedServer }

type triedServer struct {
	name string
	addr netip.AddrPort
	why  error
}

func (u *unreached) add(s messages.Server, why error) {
	u.tried = append(u.tried, triedServer{s.Name, s.Addr, why})
}

// Error implements error.
func (u *unreached) Error() string {
	var texts []string
	for _, s := range u.tried {
		texts = append(texts, fmt.Sprintf("%s (%s): %v", s.name, s.addr, s.why))
	}
	return strings.Join(texts, "; ")
}

// tryServers calls one server after the other until one has answered. When none has, the error
// is an *unreached, which names the servers that were called.
//
// A server that has waited in vain for a leader may be partitioned from the others, or
// belong to another peer set. The servers after it are called only if they know a leader;
// if none does, there is none. A stale read needs no leader: a server that has refused one
// has only just started.
//
// After a server that did not answer for a long time, the next ones are probed first. If the
// link to a datacenter is down, each call would take as long.
//
// After a blocking query has waited normally, the list and the earlier failures may be minutes old, so it starts over.
func (r *invocation) tryServers(ctx context.Context, servers []messages.Server) error {
	none := &unreached{}
	var leaderless, busy error
	silent := false
	for i := 0; i < len(servers); i++ {
		if i > 0 {
			servers = r.preferWorking(servers, i)
		}
		if needsLeader := leaderless != nil && !r.args.AllowStaleRead(); needsLeader || silent {
			rest := r.respondingFirst(ctx, servers[i:], needsLeader)
			if rest == nil {
				for _, s := range servers[i:] {
					none.add(s, errNoPong)
				}
				break
			}
			servers = slices.Concat(servers[:i], rest)
		}
		s := servers[i]
		began, interruptions := time.Now(), r.wait.interruptions
		attempt, end := timeShare(ctx, len(servers)-i, r.args)
		err := r.callServer(attempt, s)
		late := attempt.Err() != nil && ctx.Err() == nil
		end()
		if r.wait.interruptions > interruptions {
			servers, i = r.startingWith(s), 0
			none, leaderless, busy = &unreached{}, nil, nil
		}
		switch {
		case late && err != nil: // it has used up its share of the time
			r.failed(s)
		case errors.Is(err, wire.ErrRetryElsewhere): // the limit of that server; nothing was done
			busy = err
		case errors.Is(err, errNoPeer):
			r.failed(s)
		case errors.Is(err, messages.ErrNotLeader): // nothing was done
		case errors.Is(err, messages.ErrNoLeader) && (leaderless == nil || r.args.AllowStaleRead()) && r.args.RequestDatacenter() == s.Datacenter:
			r.failed(s)
			leaderless = err
		default: // the server has answered
			return err
		}
		none.add(s, err)
		silent = silent || time.Since(began) >= silentCall
	}
	if err := cmp.Or(busy, leaderless); err != nil {
		return err
	}
	if r.cfg.Client {
		metric.ClientFailed.Add(1)
	}
	return none
}

// startingWith returns a server, followed by the other current servers of its datacenter that have the request's method.
func (r *invocation) startingWith(first messages.Server) []messages.Server {
	servers := []messages.Server{first}
	for _, s := range r.servers(first.Datacenter) {
		if s.Addr != first.Addr && (!s.Consul || endpoint.ErrorAtConsul(r.method) == nil) {
			servers = append(servers, s)
		}
	}
	return servers
}

// preferWorking moves the first remaining server that is not impaired to position i.
func (inv *Invoker) preferWorking(servers []messages.Server, i int) []messages.Server {
	impaired := inv.routes().Impaired
	if skip := slices.IndexFunc(servers[i:], func(s messages.Server) bool { return !impaired[s.Addr] }); skip > 0 {
		return slices.Concat(servers[:i], servers[i+skip:], servers[i:i+skip])
	}
	return servers
}

// failed has the router list a server behind the others from now on.
func (inv *Invoker) failed(s messages.Server) {
	inv.cfg.Failed.Tell(&messages.ServerFailed{Datacenter: s.Datacenter, Address: s.Addr.String()})
}

const (
	// silentCall is how long a failed call must have taken before the remaining servers are probed.
	silentCall = 3 * time.Second
	// probeWait limits the wait for the router. It is longer than a probe of a silent server in another datacenter.
	probeWait = 4 * time.Second
)

// errNoPong is the reason for skipping a server.
var errNoPong = errors.New("the server does not respond to pings")

// respondingFirst rotates servers so that the first one has just responded to the router's probe. It returns nil if none responds.
// If the router gives no result, the order stays as it is, because the request may still succeed.
func (inv *Invoker) respondingFirst(ctx context.Context, servers []messages.Server, needsLeader bool) []messages.Server {
	wait, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	i, err := ask.Do(wait, inv.cfg.Failed, &messages.FindServer{Among: servers, NeedsLeader: needsLeader})
	switch {
	case i < 0, ctx.Err() != nil:
		return nil
	case err != nil:
		return servers
	default:
		return slices.Concat(servers[i:], servers[:i])
	}
}

// timeShare returns a context with the part of the remaining time that one of so many
// servers gets, so that a silent server does not use up all of it. Only reads are cut short,
// since they can be retried, and only those that do not block.
func timeShare(ctx context.Context, servers int, args wire.Request) (context.Context, context.CancelFunc) {
	deadline, limited := ctx.Deadline()
	r, read := args.(wire.Read)
	if !limited || !read || servers < 2 || r.Options().MinQueryIndex > 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Until(deadline)/time.Duration(servers))
}

func (inv *Invoker) servers(dc string) []messages.Server { return inv.routes().Servers[dc] }

// routes returns the newest routes; empty ones before there are any.
func (inv *Invoker) routes() *messages.Routes {
	if inv.cfg.Routes != nil {
		if r := inv.cfg.Routes.Load(); r != nil {
			return r
		}
	}
	return &messages.Routes{}
}
