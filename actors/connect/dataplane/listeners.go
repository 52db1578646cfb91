package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
)

// boundListener is an open listener.
type boundListener struct {
	listenerSpec
	ln    net.Listener
	drain context.CancelFunc // stops its connections from accepting further requests
}

// listenerSpec describes a listener. If its role or mode changes, the listener is replaced.
type listenerSpec struct {
	upstream string // the upstream's ID; "" for the public listener
	network  string
	address  string
	protocol string
	exposed  traffic.Exposed // set if the listener exposes one path
	mode     string          // of a unix socket, in octal
	gateway  string          // for a gateway listener, its name in the plan
}

// Pseudo-protocols for listeners that serve neither the service nor a single upstream.
const (
	metricsProtocol     = "metrics"
	transparentProtocol = "transparent"
)

// listenerSpecs returns the listeners that a plan needs.
func listenerSpecs(a *activePlan) []listenerSpec {
	if a.In == nil {
		return gatewayListenerSpecs(a)
	}
	host := cmp.Or(a.Own.BindAddress, a.Service.Address, "0.0.0.0")
	all := []listenerSpec{{network: "tcp", address: hostPort(host, cmp.Or(a.Own.BindPort, a.Service.Port)), protocol: a.Own.Protocol}}
	if a.Own.BindPort == 0 && a.Service.Port == 0 {
		all = nil // it only has upstreams
	}
	for _, e := range a.Exposed {
		all = append(all, listenerSpec{network: "tcp", address: hostPort(host, e.ListenerPort), protocol: e.Protocol, exposed: e})
	}
	if at := a.Own.PrometheusBindAddr; at != "" {
		all = append(all, listenerSpec{network: "tcp", address: at, protocol: metricsProtocol})
	}
	if a.Redirects != nil {
		for _, loopback := range a.OutboundHosts() {
			all = append(all, listenerSpec{upstream: "redirected connections", network: "tcp", address: hostPort(loopback, a.OutboundPort()), protocol: transparentProtocol})
		}
	}
	for id, u := range a.Upstreams {
		switch s := u.Settings; {
		case s.LocalBindSocketPath != "":
			all = append(all, listenerSpec{upstream: id, network: "unix", address: s.LocalBindSocketPath, mode: s.LocalBindSocketMode, protocol: u.Protocol})
		case s.LocalBindPort != 0:
			all = append(all, listenerSpec{upstream: id, network: "tcp", address: hostPort(cmp.Or(s.LocalBindAddress, "127.0.0.1"), s.LocalBindPort), protocol: u.Protocol})
		}
	}
	return all
}

// syncListeners opens the listeners that the latest plan needs, and closes the rest.
func (p *sidecar) syncListeners(ctx actor.Context) {
	if p.leaving || p.active.Load() == nil {
		return
	}
	needed := map[string]bool{}
	var failures []string
	for _, o := range listenerSpecs(p.active.Load()) {
		key, err := o.network+" "+o.address, p.mayListen(o)
		if needed[key] {
			err = errors.New("another listener of this proxy has the same address; choose a different one")
		}
		if err != nil {
			failures = append(failures, fmt.Sprintf("%s cannot be bound: %s", o.address, err))
			continue
		}
		needed[key] = true
		if d := p.listeners[key]; d != nil && d.role() == o.role() && d.mode == o.mode || p.directionOf(o).open.Err() != nil {
			continue
		} else if d != nil {
			p.closeListener(key)
		}
		if yielded, ok := p.cfg.Lifecycle.yielded.LoadAndDelete(key); ok {
			yielded.(*boundListener).close()
		}
		ln, err := p.cfg.Listen(messages.Listener{Network: o.network, Address: o.address}, listener.SocketFile{Mode: o.mode})
		if err != nil {
			failures = append(failures, fmt.Sprintf("%s cannot be bound: %s", o.address, err))
			continue
		}
		p.log.Info("listening", zap.String("address", o.address), zap.String("for", cmp.Or(o.upstream, o.gateway, "the service")), zap.String("protocol", o.protocol))
		p.listeners[key] = p.startListener(o, ln)
	}
	for key := range p.listeners {
		if !needed[key] {
			p.closeListener(key)
		}
	}
	if p.unbound.Publish(&failures); failures != nil {
		p.log.Warn("cannot bind a listener; retrying", zap.Duration("every", bindRetry), zap.Strings("errors", failures))
		p.retry.Schedule(ctx, &retryBind{})
	}
}

// directionOf returns the direction that a listener stops with. Metrics stay available for as long as the upstreams.
func (p *sidecar) directionOf(o listenerSpec) *direction {
	if o.upstream != "" || o.protocol == metricsProtocol {
		return p.out
	}
	return p.in
}

func (p *sidecar) closeListener(key string) {
	d := p.listeners[key]
	delete(p.listeners, key)
	p.cfg.Lifecycle.yielded.CompareAndDelete(key, d)
	d.close()
}

// close closes the listener. Its connections accept no further requests.
func (l *boundListener) close() {
	_ = l.ln.Close()
	l.drain()
}

// acceptedConn is a client's connection, with what a transfer needs to know about the proxy that accepted it.
type acceptedConn struct {
	net.Conn
	keepIdle context.Context
	buffers  *memory.Budget

	open       context.Context // once canceled, the connection accepts no further requests
	drain      context.CancelFunc
	admission  *admission
	conditions []planCondition // protected by guard.mu
}

// NetConn returns the underlying connection.
func (c *acceptedConn) NetConn() net.Conn { return c.Conn }

// startListener starts accepting connections. Each runs on its own goroutine and is closed when that returns.
func (p *sidecar) startListener(o listenerSpec, ln net.Listener) *boundListener {
	d := p.directionOf(o)
	open, drain := context.WithCancel(d.open)
	context.AfterFunc(open, func() { _ = ln.Close() })
	handle, role := p.handlerOf(open, o), o.role()
	needed := func(now *activePlan) bool { return now.roles[role] }
	admit := func(c net.Conn) {
		if o.protocol != metricsProtocol && !p.memory.admit() {
			_ = c.Close()
			return
		}
		d.connections.Enter()
		go func() {
			defer d.connections.Leave()
			defer p.recoverPanic()
			defer c.Close()
			defer context.AfterFunc(p.ctx, func() { c.Close() })()
			accepted := &acceptedConn{Conn: c, keepIdle: d.keepIdle, buffers: p.memory.buffers}
			accepted.open, accepted.drain = context.WithCancel(open)
			defer accepted.drain()
			accepted.admission = accepted.newAdmission(&p.guard)
			defer accepted.admission.release()
			p.keepWhile(accepted, needed)
			handle(accepted)
		}()
	}
	d.connections.Enter() // so that a drain also waits for a connection that is just being accepted
	go func() {
		defer d.connections.Leave()
		listener.Accept(open, ln, p.log, admit)
	}()
	return &boundListener{o, ln, drain}
}

// handlerOf returns a listener's connection handler. open is canceled when the listener closes.
func (p *sidecar) handlerOf(open context.Context, o listenerSpec) func(net.Conn) {
	requests := proxy.IsHTTP(o.protocol)
	upstream := func(now *activePlan) *traffic.Upstream { return now.Upstreams[o.upstream] }
	switch {
	case o.gateway != "":
		web := p.newProxyServer(open, p.gatewayHandler(o.gateway))
		return p.limited(func(c net.Conn) { p.serveGateway(o.gateway, c, web) })
	case o.protocol == readyProtocol:
		return p.limited(p.newHTTPServer(open, readyHandler()).serveAnonymous)
	case o.protocol == metricsProtocol:
		return p.limited(p.newHTTPServer(open, p.metricsHandler()).serveAnonymous)
	case o.protocol == transparentProtocol:
		web := p.newProxyServer(open, p.redirectedHandler())
		return func(c net.Conn) { p.redirected(c, web) }
	case o.exposed.ListenerPort != 0:
		return p.limited(p.newProxyServer(open, p.exposedHandler(o.exposed)).serveAnonymous)
	case o.upstream == "" && requests:
		web := p.newProxyServer(open, p.inboundHandler())
		return p.limited(func(c net.Conn) { p.inbound(c, web) })
	case o.upstream == "":
		return p.limited(func(c net.Conn) { p.inbound(c, nil) })
	case requests:
		web := p.newProxyServer(open, p.outboundHandler(o.upstream))
		return func(c net.Conn) { p.outboundOrRequests(upstream, c, web, &downstream{}) }
	}
	return func(c net.Conn) { p.outbound(upstream, c) }
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
