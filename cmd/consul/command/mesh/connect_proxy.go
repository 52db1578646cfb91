package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/agent"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/handover"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/supervisor"
)

// connectProxyCommand runs built-in proxies of the service mesh.
type connectProxyCommand struct {
	cli.HTTPCommand
	proxy   proxyFlags
	gateway gatewayFlags
	grpc    grpcFlags
	tracing tracingFlags
	all     bool
	except  cli.List
	given   givenProxy

	certificates string
	drain        time.Duration
	reloadDrain  time.Duration
	pidFile      string
	admin        string
	pprof        string
	level        string
	json         bool
}

func newConnectProxyCommand(ui cli.UI) cli.Command {
	c := &connectProxyCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect proxy",
		Summary: "Run the built-in service mesh proxy",
		About: `
Runs the built-in service mesh proxy, which connects services over mutual TLS
according to their intentions and discovery chains. It runs until it is
interrupted, and keeps serving traffic while the agent is down. If its ACL
token is rejected, it rereads -token-file.

Use -sidecar-for or -proxy-id for a registered proxy, or describe one with
-service, -upstream, -listen and -service-addr. With -all, one process runs
the proxies of all services on the agent, and tracks changes to their
registrations. With -gateway, it runs a gateway; -register and -service then
refer to the gateway.

SIGUSR2 reloads the proxy without refusing a connection: it starts the binary
again, passes its listening sockets to the new process, and serves its open
connections until they close. If the new process fails, the old one continues.`,
		Example: `
$ consul connect proxy -sidecar-for=web

$ consul connect proxy -all

$ consul connect proxy -service=laptop -upstream=db:5432

$ consul connect proxy -gateway=ingress -register -service=edge -address=10.0.0.7:8443`,
	})}
	f := c.Flags
	f.BoolVar(&c.all, "all", false, "run the sidecar proxies of all services on this agent")
	f.Var(&c.except, "except", "with -all, leave the service with this name or `ID` to another proxy, such as Envoy; can be repeated, or a comma-separated list")
	c.proxy.add(f)
	c.grpc.add(f)
	c.given.add(f)
	c.tracing.add(f)
	f.StringVar(&c.gateway.name, "gateway", "", "run as a gateway of this `KIND`: api, ingress, mesh or terminating")
	c.gateway.addAddresses(f)
	f.StringVar(&c.certificates, "certificates", "", "load an ingress gateway's SDS certificates from `DIR`, as NAME.crt and NAME.key")
	f.DurationVar(&c.drain, "drain-time", 10*time.Second, "give requests and connections `DURATION` to finish when the proxy stops or a configuration change closes them")
	f.DurationVar(&c.reloadDrain, "reload-drain-time", 15*time.Minute, "after a reload, let the old process serve its open connections for at most `DURATION`")
	f.StringVar(&c.pidFile, "pid-file", "", "write the ID of the process that accepts connections to `FILE`")
	f.StringVar(&c.admin, "admin-bind", "", "serve the proxies' state and metrics on `ADDR`, such as localhost:19000")
	f.StringVar(&c.pprof, "pprof-addr", "", "serve Go profiles under /debug/pprof/ on `ADDR`, without authentication")
	f.StringVar(&c.level, "log-level", "info", "minimum log `LEVEL`: trace, debug, info, warn or error")
	f.BoolVar(&c.json, "log-json", false, "log in JSON format")
	return c
}

// Run implements cli.Command.
func (c *connectProxyCommand) Run(args []string) int {
	process := newProxyProcess() // first, so that even a usage error releases the sockets in systemd's store
	defer process.sockets.Close()
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if c.json {
		c.UI = agent.JSONUI{UI: c.UI}
	}
	client := c.HTTP.Config()
	agent, token, ok := c.ConnectRenewing(client)
	if !ok {
		return 1
	}
	rereadHTTPCAs(client)
	c.proxy.read()
	if err := c.check(); err != nil {
		return c.Failed("%s", err)
	}
	level, err := logformat.ParseLevel(c.level)
	if err != nil {
		return c.Failed("%s", err)
	}
	c.UI = cli.NewConsole(c.UI)
	destinations := logs.NewDestinations(os.Stderr, c.json)
	destinations.CaptureLibraries()
	log, _ := logs.NewLogger(logs.Options{Level: level, JSON: c.json, Sinks: []io.Writer{destinations.Stream("stdout", os.Stdout)}})
	process.log, process.pidFile, process.drain, process.reloadDrain = log, c.pidFile, c.drain, c.reloadDrain
	err = c.run(process, agent, client, token)
	process.lifecycle.FlushAccessLogs()
	destinations.Flush()
	if err != nil {
		return c.Failed("%s", c.HTTP.Explain(err))
	}
	return 0
}

// run runs the proxies until the process is stopped or replaced.
func (c *connectProxyCommand) run(p *proxyProcess, consul *api.Client, client *api.Config, token func() string) error {
	ctx, stop := signal.NotifyContext(context.Background(), cli.EndSignals...) // also those that a shell ignores for a process in the background
	defer stop()
	memory := agent.TuneProxyHeap(p.log.Named("proxy"))
	go agent.TuneProxyThreads(ctx, p.lifecycle.HTTP2Requests)
	if err := c.serveProfiles(p.sockets); err != nil {
		return err
	}
	spans, err := supervisor.StartTracing(p.log, c.tracing.endpoint, c.tracing.ratio)
	if err != nil {
		return fmt.Errorf("invalid -otlp-endpoint or -trace-sample-ratio: %w", err)
	}
	defer spans.Close()
	proxies, err := c.proxies(consul, p.log)
	if err != nil {
		return err
	}
	conn, err := c.dial(consul, client)
	if err != nil {
		return err
	}
	defer conn.Close()
	p.tree, err = supervisor.StartProxies(ctx, supervisor.ProxyConfig{
		Logger: p.log, Drain: c.drain, Admin: c.admin, Certificates: c.certificates, Proxies: proxies, Agent: conn, Token: token,
		Lifecycle: p.lifecycle, Listen: p.sockets.Listen, Memory: memory, Tracing: spans, Shared: c.all,
	})
	if err != nil {
		return err
	}
	unregister, err := c.given.register(ctx, consul, p.log)
	if err != nil {
		return err
	}
	if err := p.takeOver(ctx); err != nil {
		if !p.sockets.IsSuccessor() {
			unregister()
		}
		return err
	}
	if p.serve(ctx) {
		p.retire(ctx) // the registration now belongs to the successor
	} else {
		stop() // another signal ends the process at once
		p.sockets.Stopping()
		unregister()
	}
	return p.stop()
}

// serveProfiles serves -pprof-addr until the sockets are closed.
func (c *connectProxyCommand) serveProfiles(sockets *handover.Sockets) error {
	if c.pprof == "" {
		return nil
	}
	ln, err := sockets.Listen(messages.Listener{Network: "tcp", Address: c.pprof}, messages.SocketFile{})
	if err != nil {
		return fmt.Errorf("-pprof-addr: %w", err)
	}
	pages := http.NewServeMux()
	pages.HandleFunc("/debug/pprof/", pprof.Index)
	pages.HandleFunc("/debug/pprof/profile", pprof.Profile)
	pages.HandleFunc("/debug/pprof/trace", pprof.Trace)
	go func() { _ = (&http.Server{Handler: pages, ReadHeaderTimeout: 10 * time.Second}).Serve(ln) }()
	return nil
}

// check finds flags that contradict each other.
func (c *connectProxyCommand) check() error {
	if c.admin != "" {
		host, _, err := net.SplitHostPort(c.admin)
		if err != nil || host != "localhost" && !net.ParseIP(host).IsLoopback() {
			return fmt.Errorf("invalid -admin-bind %q: must be a localhost address, because the admin interface reveals services and their upstreams", c.admin)
		}
	}
	if len(c.except) > 0 && !c.all {
		return errors.New("-except requires -all")
	}
	if c.gateway.name != "" {
		return c.checkGateway()
	}
	ways := 0
	for _, given := range []bool{c.all, c.proxy.id != "", c.proxy.sidecarFor != "", c.given.service != ""} {
		if given {
			ways++
		}
	}
	if ways != 1 {
		return errors.New("Specify which proxy to run with one of -sidecar-for, -proxy-id, -service or -all")
	}
	return c.given.check()
}

// checkGateway finds flags that contradict -gateway.
func (c *connectProxyCommand) checkGateway() error {
	c.gateway.register, c.gateway.service = c.given.enrol, c.given.service
	c.given = givenProxy{}
	if c.all || c.proxy.sidecarFor != "" {
		return errors.New("-gateway cannot be used with -all or -sidecar-for: run the gateway in a separate process")
	}
	return c.gateway.check(&c.proxy)
}

// proxies returns the function that tells the data plane which proxies to run.
func (c *connectProxyCommand) proxies(agent *api.Client, log *zap.Logger) (func(context.Context, func(map[string]proxy.WatchRequest)), error) {
	if c.all {
		return func(ctx context.Context, deliver func(map[string]proxy.WatchRequest)) {
			go followProxies(ctx, agent, c.except, log, deliver)
		}, nil
	}
	one := map[string]proxy.WatchRequest{}
	if c.given.service != "" {
		one[c.given.service] = proxy.WatchRequest{Service: c.given.definition()}
	} else {
		if c.gateway.register {
			name, err := c.gateway.registerWith(agent, c.proxy.id)
			if err != nil {
				return nil, err
			}
			c.proxy.id = cmp.Or(c.proxy.id, name)
		}
		if c.proxy.id == "" {
			found, err := c.proxy.lookUp(agent, c.gateway.kind())
			if err != nil {
				return nil, err
			}
			c.proxy.id = found.ID
		}
		one[c.proxy.id] = proxy.WatchRequest{ID: c.proxy.id, Node: c.proxy.node}
	}
	return func(_ context.Context, deliver func(map[string]proxy.WatchRequest)) { deliver(one) }, nil
}

// registrationsEvery is how often the registrations of an agent are read.
const registrationsEvery = time.Second

// followProxies tells which proxies are registered with the agent, and again after each change. While the agent does not answer, the
// last ones go on.
func followProxies(ctx context.Context, agent *api.Client, except []string, log *zap.Logger, deliver func(map[string]proxy.WatchRequest)) {
	problem := ""
	for wallclock.Pause(ctx, 0) {
		services, err := agent.Agent().ServicesWithFilterOpts(fmt.Sprintf("Kind == %q", api.ServiceKindConnectProxy), (&api.QueryOptions{}).WithContext(ctx))
		if err == nil {
			problem = ""
			deliver(proxiesExcept(services, except))
		} else if err.Error() != problem && ctx.Err() == nil {
			problem = err.Error()
			log.Warn("cannot list the registered proxies; running proxies continue", zap.Error(err))
		}
		wallclock.Pause(ctx, registrationsEvery)
	}
}

// proxiesExcept returns the proxies to run. It skips those whose ID, service name or service ID is in except, whose
// elements may be comma-separated lists.
func proxiesExcept(registered map[string]*api.AgentService, except []string) map[string]proxy.WatchRequest {
	except = slices.Concat(except, strings.Split(strings.Join(except, ","), ",")) // an ID may contain a comma
	all := map[string]proxy.WatchRequest{}
	for id, s := range registered {
		names := []string{id}
		if s.Proxy != nil {
			names = append(names, s.Proxy.DestinationServiceName, s.Proxy.DestinationServiceID)
		}
		if !slices.ContainsFunc(names, func(name string) bool { return name != "" && slices.Contains(except, name) }) {
			all[id] = proxy.WatchRequest{ID: id}
		}
	}
	return all
}

// dial connects to the agent's port for gRPC. It does not wait for the connection.
func (c *connectProxyCommand) dial(agent *api.Client, client *api.Config) (*grpc.ClientConn, error) {
	at, err := c.grpc.find(agent, client, c.UI.Warn)
	if err != nil {
		return nil, err
	}
	return dialAgent(at, &c.grpc)
}
