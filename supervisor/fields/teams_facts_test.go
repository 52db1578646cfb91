package fields

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
	"go.uber.org/zap"
	"google.golang.org/grpc/test/bufconn"

	builtin "github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

const sidecarOfA = "web-sidecar-proxy"

// observeDeployment returns whether A can register a new instance. Without try, it assumes so.
func (w *teams) observeDeployment(try bool) facts {
	accepted, hidden := true, false
	if try {
		accepted, hidden = w.deploy()
	}
	return facts{"deployment is accepted": fmt.Sprint(accepted), "deployment is hidden": fmt.Sprint(hidden)}
}

// observe returns the deployment's facts together with team A's other facts.
func (w *teams) observe(deployment facts) facts {
	seen := maps.Clone(deployment)
	w.observeLookups(seen)
	sidecars := map[string]*proxy.Snapshot{}
	for name, id := range map[string]string{"web": sidecarOfA, "edge": "edge", "egress": "egress", "ingress": "ingress"} {
		snap := w.snapshot(id, tokenA)
		w.observeEnvoy(seen, "Envoy "+name, snap)
		w.observeBuiltIn(seen, "built-in "+name, snap)
		if id == sidecarOfA {
			sidecars[id] = snap
		}
	}
	services, err := w.client.Agent().Services()
	w.must(err)
	for id, s := range services {
		if s.Kind == api.ServiceKindConnectProxy && id != sidecarOfA {
			sidecars[id] = w.snapshot(id, w.tokenB)
			data, err := proxy.Encode(sidecars[id])
			if w.must(err); strings.Contains(string(data), tokenA) || strings.Contains(string(data), string(sidecars[sidecarOfA].Inbound[0].Leaf.PrivateKeyPEM)) {
				seen["secrets in B's proxy"] = id
			}
		}
	}
	w.observeHost(seen, sidecars)
	return seen
}

var raftIndexes = regexp.MustCompile(`"(Create|Modify)Index":\d+`)

func (w *teams) observeLookups(seen facts) {
	for _, path := range []string{
		"health/service/db", "health/connect/db", "health/ingress/db", "health/service/web", "health/connect/web", "health/connect/payments",
		"discovery-chain/api", "agent/health/service/name/web", "catalog/gateway-services/egress",
	} {
		body, err := w.request(http.MethodGet, path, "")
		seen["HTTP "+path] = fmt.Sprint(raftIndexes.ReplaceAllString(body, ""), err)
	}
	for name, kind := range map[string]uint16{"db.service": dns.TypeSRV, "db.connect": dns.TypeSRV, "web.service": dns.TypeSRV, "db.virtual": dns.TypeA, "pods.node": dns.TypeA} {
		seen["DNS "+name] = w.resolve(name, kind)
	}
	seen["DNS PTR"] = w.query("2.0.1.10.in-addr.arpa.", dns.TypePTR)
}

// snapshot returns the first config snapshot of a new stream.
func (w *teams) snapshot(id, token string) *proxy.Snapshot {
	ctx, cancel := context.WithTimeout(w.t.Context(), agenttest.Patience)
	defer cancel()
	first, agent := make(chan *proxy.Snapshot), builtin.Agent{Logger: zap.NewNop(), Conn: w.conn, Token: func() string { return token }}
	agent.WatchSnapshots(ctx, proxy.WatchRequest{ID: id}, func(snap *proxy.Snapshot) {
		select {
		case first <- withoutRenewals(snap):
		case <-ctx.Done():
		}
	})
	select {
	case snap := <-first:
		return snap
	case <-ctx.Done():
		w.t.Fatalf("the proxy %s gets no configuration", id)
		return nil
	}
}

// dialed returns the original destinations of web's connections.
func (w *teams) dialed() (all []netip.AddrPort) {
	for _, address := range w.addresses {
		ip := netip.MustParseAddr(address)
		all = append(all, netip.AddrPortFrom(ip, 80), netip.AddrPortFrom(ip, 9191))
	}
	return all
}

func (w *teams) observeBuiltIn(seen facts, name string, snap *proxy.Snapshot) {
	plan := traffic.New(snap, nil)
	if leaf := plan.Leaf(); leaf != nil {
		seen[name+" identity"] = leaf.ServiceURI
	}
	for id, u := range plan.Upstreams {
		seen[name+" "+id] = describeUpstream(u)
	}
	for _, l := range plan.Listeners {
		if route := l.SNIRoutes.For(w.sniOfDB); route != nil {
			seen[name+" listener"] = describeTarget(route.Target)
		} else if chain := l.Match(""); chain != nil && chain.Hosts != nil {
			seen[name+" listener"] = describeRoute(chain.Hosts.Find("db.ingress.consul"))
		}
	}
	if plan.Redirects == nil {
		return
	}
	for _, address := range w.dialed() {
		to := plan.Redirects.Find(address)
		seen[fmt.Sprint(name, " to ", address)] = fmt.Sprint(describeUpstream(to.To), describeTarget(to.Direct), to.Names != nil, to.Hosts != nil, to.Passthrough)
	}
}

// describeRoute returns the target of a request. A gateway's upstreams share their list of targets.
func describeRoute(u *traffic.Upstream) string {
	if u == nil {
		return ""
	}
	route, _ := u.Route(&traffic.Request{}, func(int) int { return 0 })
	return describeTarget(u.Target(route, time.Now()))
}

func describeUpstream(u *traffic.Upstream) string {
	if u == nil {
		return ""
	}
	parts := []string{u.Protocol}
	for _, t := range u.Targets() {
		parts = append(parts, describeTarget(t))
	}
	return strings.Join(parts, " ")
}

func describeTarget(t *traffic.Target) string {
	if t == nil {
		return ""
	}
	var addresses []string
	if t.Pool != nil {
		addresses = t.Pool.Addresses()
	}
	return fmt.Sprint(addresses, t.SNI, t.Identities)
}

// observeHost records who would listen at A's and the agent's addresses, and which of their files the proxies create.
func (w *teams) observeHost(seen facts, sidecars map[string]*proxy.Snapshot) {
	_, agentPort, _ := net.SplitHostPort(w.http)
	for _, address := range w.runSidecars(sidecars) {
		switch host, port, _ := net.SplitHostPort(address); {
		case slices.Contains([]string{"9191", "9001", "15001", "21000", agentPort}, port) && slices.Contains([]string{"", "0.0.0.0", "127.0.0.1"}, host):
			seen["listeners at "+port] += address + " "
		case strings.HasPrefix(address, w.dir+"/data/"), address == w.dir+"/web.sock":
			seen["listeners at "+strings.TrimPrefix(address, w.dir)] += "socket "
		}
	}
	for _, name := range []string{"web.sock", "web.log", "data/node-id", "data/raft/peers.json"} { // nothing else creates them
		seen["the file "+name+" is written"] = fmt.Sprint(os.Remove(filepath.Join(w.dir, name)) == nil)
	}
}

// runSidecars starts and stops all sidecars in one process, as a reload of `connect proxy -all` does, and returns the addresses that
// they bind. The listeners are in memory and never conflict, so the result does not depend on which proxy starts first.
func (w *teams) runSidecars(snapshots map[string]*proxy.Snapshot) (addresses []string) {
	bound, wanted := make(chan string, 100), map[string]proxy.WatchRequest{}
	for id := range snapshots {
		wanted[id] = proxy.WatchRequest{ID: id}
	}
	cfg := builtin.Config{
		Logger: zap.NewNop(), Lifecycle: builtin.NewLifecycle(),
		Shared:         true,
		Proxies:        func(_ context.Context, deliver func(map[string]proxy.WatchRequest)) { deliver(wanted) },
		WatchSnapshots: func(_ context.Context, r proxy.WatchRequest, deliver func(*proxy.Snapshot)) { deliver(snapshots[r.ID]) },
		Listen: func(l messages.Listener, _ messages.SocketFile) (net.Listener, error) {
			if l.Network == "unix" || !filepath.IsAbs(l.Address) { // a TCP listener cannot bind a path
				bound <- l.Address
			}
			return bufconn.Listen(1), nil
		},
	}
	parent := w.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Started); ok {
			ctx.Spawn(mailbox.Props(builtin.New(cfg)))
		}
	}))
	ctx, cancel := context.WithTimeout(w.t.Context(), agenttest.Patience)
	defer cancel()
	select {
	case <-cfg.Lifecycle.Configured():
	case <-ctx.Done():
		w.t.Fatal("the sidecars do not start")
	}
	cfg.Lifecycle.FlushAccessLogs()
	w.must(w.system.Root.StopFuture(parent).Wait())
	for len(bound) > 0 {
		addresses = append(addresses, <-bound)
	}
	slices.Sort(addresses)
	return addresses
}
