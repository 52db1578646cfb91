package mesh

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// givenProxy is a proxy that flags describe, and no registration.
type givenProxy struct {
	service         string
	upstreams       cli.List
	listen, local   string
	enrol           bool
	suffix          string
	listenAt, serve hostPort
	wanted          []wire.Upstream
}

type hostPort struct {
	host string
	port int
}

func (g *givenProxy) add(f *flag.FlagSet) {
	f.StringVar(&g.service, "service", "", "act as the service `NAME`, without a registered proxy")
	const forService = ", with -service"
	f.Var(&g.upstreams, "upstream", "upstream `NAME:PORT`: forward a local port to a service"+forService+"; use NAME.query for a prepared query, or NAME:IP:PORT to bind another address; can be repeated")
	f.StringVar(&g.listen, "listen", "", "accept inbound mesh connections on `IP:PORT`"+forService)
	f.StringVar(&g.local, "service-addr", "", "forward inbound connections to `ADDR`"+forService)
	f.BoolVar(&g.enrol, "register", false, "register the proxy while it runs; requires -listen")
	f.StringVar(&g.suffix, "register-id", "", "`SUFFIX` for the proxy's ID, to distinguish it from the service's other proxies, with -register")
}

// check reads the flags.
func (g *givenProxy) check() (err error) {
	switch {
	case g.service == "" && (len(g.upstreams) > 0 || g.listen != "" || g.local != ""):
		return errors.New("-upstream, -listen and -service-addr require -service")
	case (g.listen == "") != (g.local == ""):
		return errors.New("-listen and -service-addr must be used together: connections to the first are forwarded to the second")
	case g.enrol && g.listen == "":
		return errors.New("-register requires -listen, the address that the proxy advertises")
	}
	if g.listen != "" {
		if g.listenAt, err = parseHostPort("-listen", g.listen); err != nil {
			return err
		}
		if g.serve, err = parseHostPort("-service-addr", g.local); err != nil {
			return err
		}
	}
	for _, text := range g.upstreams {
		u, err := parseUpstream(text)
		if err != nil {
			return err
		}
		g.wanted = append(g.wanted, u)
	}
	return nil
}

func parseHostPort(what, text string) (hostPort, error) {
	host, port, err := net.SplitHostPort(text)
	n, badPort := strconv.ParseUint(port, 10, 16)
	if err != nil || badPort != nil {
		return hostPort{}, fmt.Errorf("invalid %s %q: expected IP:PORT", what, text)
	}
	return hostPort{host, int(n)}, nil
}

// parseUpstream reads NAME:PORT or NAME:IP:PORT. NAME may end in .service or .query.
func parseUpstream(text string) (u wire.Upstream, err error) {
	name, address, _ := strings.Cut(text, ":")
	if !strings.Contains(address, ":") {
		address = ":" + address
	}
	at, err := parseHostPort("-upstream", address)
	if name == "" || err != nil || at.port == 0 {
		return u, fmt.Errorf("Upstream value should be name:addr in %q", text)
	}
	name, kind, _ := strings.Cut(name, ".")
	u = wire.Upstream{DestinationType: string(api.UpstreamDestTypeService), DestinationName: name, LocalBindAddress: at.host, LocalBindPort: at.port}
	switch kind {
	case "", "service":
	case "query":
		u.DestinationType = string(api.UpstreamDestTypePreparedQuery)
	default:
		return u, fmt.Errorf("Upstream type must be blank, 'service', or 'query'. Got: %q", kind)
	}
	return u, nil
}

// definition returns the proxy as if it was registered.
func (g *givenProxy) definition() *wire.NodeService {
	return &wire.NodeService{
		Kind: wire.ServiceKindConnectProxy, Service: g.service + "-proxy", Address: g.listenAt.host, Port: g.listenAt.port,
		Proxy: wire.ConnectProxyConfig{DestinationServiceName: g.service, LocalServiceAddress: g.serve.host, LocalServicePort: g.serve.port, Upstreams: g.wanted},
	}
}

const (
	// proxyTTL is how long the proxy counts as healthy after its last report. The values are Consul's.
	proxyTTL      = 30 * time.Second
	proxyReported = 10 * time.Second
)

// register registers the proxy with -register, and reports its health until ctx ends. The result takes the registration back.
func (g *givenProxy) register(ctx context.Context, agent *api.Client, log *zap.Logger) (unregister func(), err error) {
	if !g.enrol {
		return func() {}, nil
	}
	name := g.service + "-proxy"
	id := strings.TrimSuffix(name+"-"+g.suffix, "-")
	err = agent.Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, ID: id, Name: name, Address: g.listenAt.host, Port: g.listenAt.port,
		Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: g.service},
		Check: &api.AgentServiceCheck{CheckID: id + "-ttl", Name: "Built-in proxy", TTL: proxyTTL.String(), Status: api.HealthPassing, Notes: "Built-in proxy", DeregisterCriticalServiceAfter: "12h"},
	})
	if err != nil {
		return nil, err
	}
	go func() {
		for wallclock.Pause(ctx, proxyReported) {
			if err := agent.Agent().UpdateTTL(id+"-ttl", "", api.HealthPassing); err != nil {
				log.Warn("cannot report the proxy's health; retrying", zap.Error(err))
			}
		}
	}()
	return func() {
		if err := agent.Agent().ServiceDeregister(id); err != nil {
			log.Warn("cannot deregister the proxy", zap.String("id", id), zap.Error(err))
		}
	}, nil
}
