package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// lacksServers reports whether the agent needs more servers than the pool has.
func (a *gossipActor) lacksServers() bool {
	return !a.shared.leaving && lacksServers(a.cfg.Pool, a.self(), a.cfg.View.Load().Members, a.cfg.Raft.Load().PeersWithLeader())
}

// scheduleSearch logs why the last attempt failed, and schedules the next one.
func (a *gossipActor) scheduleSearch(wait time.Duration, err error) {
	if err != nil && err.Error() != a.searchError {
		a.searchError = err.Error()
		a.log.Warn(fmt.Sprintf("%s servers are missing; trying %s until they are found", a.cfg.logPrefix(), a.searchFlag()), zap.Error(err))
	}
	a.startTimer(retryJoinTimer, wait+rand.N(a.searchSpread()+1))
}

func (a *gossipActor) searchSpread() time.Duration {
	return min(time.Duration(len(a.cfg.View.Load().Members))*searchSpread, a.cfg.RetryInterval)
}

// searchIfRebuilt brings the next attempt forward when a client agent first rejects a server, which may have replaced its own.
func (a *gossipActor) searchIfRebuilt() {
	rival := a.lib.joinDelegate.rival.Swap(nil)
	switch {
	case !a.unregistrable:
		a.rivals = nil
	case rival == nil || slices.Contains(a.rivals, *rival) || len(a.rivals) == maxRejections || a.clientCluster() == "":
	case a.timers[retryJoinTimer].Pending():
		a.rivals = append(a.rivals, *rival)
		a.startTimer(retryJoinTimer, rand.N(a.searchSpread()+1))
		a.clearRejections() // the next one is reported if the agent stays
	}
}

// searchFlag names the join list in log lines.
func (a *gossipActor) searchFlag() string {
	if a.shared.retryJoin.Equal(messages.RetryJoin{}) {
		return a.cfg.joinFlag("-join")
	}
	return a.cfg.joinFlag("-retry-join")
}

// search starts an attempt by looking up the addresses of retry_join. Serf only retries the addresses that it knows, so it never
// finds servers that were rebuilt elsewhere.
func (a *gossipActor) search() {
	configured := messages.AgentSource{Name: a.searchFlag()}
	var sources []messages.AgentSource
	for _, addr := range a.shared.retryJoin.Addresses {
		configured.Find = func(context.Context) ([]string, error) { return []string{addr}, nil }
		sources = append(sources, resolving(configured, a.lib.port))
	}
	for _, source := range a.shared.retryJoin.Sources {
		sources = append(sources, resolving(source, a.lib.port))
	}
	if a.clientCluster() != "" {
		sources = append(sources, serversAmong(a.cfg.Join, a.cfg.View.Load().Members, a.lib.port))
	}
	a.bridge.findAgents(searchJoin, sources)
	a.joinLeftVoters()
}

// joinLeftVoters joins each such voter that runs again. It checks the node ID first, because the address may have been reused.
func (a *gossipActor) joinLeftVoters() {
	if a.cfg.Pool != messages.LAN {
		return
	}
	view, b := a.cfg.View.Load(), a.bridge
	voters := leftVoters(view.Members, a.cfg.Raft.Load())
	if len(voters) == 0 {
		return
	}
	go func() {
		for _, name := range view.Running(voters) {
			m, _ := view.Member(name)
			b.send(&messages.JoinPool{Addresses: []string{address(m)}, Automatic: true})
		}
	}()
}

// serversAmong returns a source of the addresses of -join that belong to known servers. The others served only the agent's start, and may
// have been reused since.
func serversAmong(addrs []string, members []messages.Member, defaultPort uint16) messages.AgentSource {
	return messages.AgentSource{Find: func(ctx context.Context) ([]string, error) {
		return slices.DeleteFunc(resolveAll(ctx, addrs, defaultPort), func(addr string) bool {
			_, hostPort := cutNodeName(addr)
			return !slices.ContainsFunc(members, func(m messages.Member) bool { return isServer(m) && address(m) == hostPort })
		}), nil
	}}
}

// searchFound joins the addresses that search has looked up.
func (a *gossipActor) searchFound(ctx actor.Context, msg *agentsFound) {
	var err error
	if len(msg.problems) > 0 {
		err = errors.New(strings.Join(msg.problems, "; "))
	}
	addrs := worthJoining(msg.addrs, a.cfg.View.Load().Members, a.clientCluster() != "")
	if len(addrs) == 0 || a.shared.join.phase != joinSearching || !a.lacksServers() {
		a.advanceJoinAfter(ctx, searchEnded, &joinAttempt{err: err})
		return
	}
	slices.Sort(addrs) // the same failure then has the same error
	a.beginJoin(joinAttempt{reason: searchJoin, addrs: slices.Compact(addrs), lookupErr: err})
}

// searchJoined ends an attempt.
func (a *gossipActor) searchJoined(ctx actor.Context, msg *joinAttempt) {
	switch {
	case msg.reached > 0 && !a.lacksServers():
		a.log.Info(fmt.Sprintf("%s found the missing servers through %s %v", a.cfg.logPrefix(), a.searchFlag(), msg.addrs),
			logfield.Addresses(msg.addrs))
	case msg.err == nil:
		msg.err = msg.lookupErr
	case msg.lookupErr != nil:
		msg.err = fmt.Errorf("%w; %w", msg.lookupErr, msg.err)
	}
	a.advanceJoinAfter(ctx, searchEnded, msg)
}

// resolving wraps a source so that it returns IP addresses with ports, which can be compared with the members' addresses. It fails
// only if none of the source's addresses resolves.
func resolving(source messages.AgentSource, defaultPort uint16) messages.AgentSource {
	return messages.AgentSource{Name: source.Name, Find: func(ctx context.Context) (all []string, err error) {
		addrs, err := source.Find(ctx)
		for _, addr := range addrs {
			var resolved []string
			resolved, err = resolve(ctx, addr, defaultPort)
			all = append(all, resolved...)
		}
		if len(all) > 0 {
			return all, nil
		}
		return nil, err
	}}
}

// resolveAll omits the addresses that do not resolve.
func resolveAll(ctx context.Context, addrs []string, defaultPort uint16) (all []string) {
	for _, addr := range addrs {
		resolved, _ := resolve(ctx, addr, defaultPort)
		all = append(all, resolved...)
	}
	return all
}

// resolve resolves an address of the form [name/]host[:port].
func resolve(ctx context.Context, addr string, defaultPort uint16) (resolved []string, err error) {
	prefix, hostPort := cutNodeName(addr)
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		host, port = strings.Trim(hostPort, "[]"), strconv.Itoa(int(defaultPort))
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	for _, ip := range ips {
		resolved = append(resolved, prefix+net.JoinHostPort(ip.Unmap().String(), port))
	}
	return resolved, nil
}
