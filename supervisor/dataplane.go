package supervisor

import (
	"context"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages"
)

// ProxyConfig configures a process that runs built-in mesh proxies.
type ProxyConfig struct {
	Logger *zap.Logger // required
	Drain  time.Duration
	Admin  string // the address of the admin endpoint; "" disables it
	Shared bool   // the process serves all services of its machine; see dataplane.Config

	Lifecycle *ProxyLifecycle // drains the proxies; without one, stopping closes their connections immediately
	// Listen binds an address; see dataplane.Config.
	Listen func(messages.Listener, messages.SocketFile) (net.Listener, error)
	Memory int64 // the bytes that the process may use; 0: no limit

	Certificates string            // the directory with user-supplied certificates; see dataplane.Config
	Tracing      *tracing.Exporter // nil: requests are not traced

	// Proxies calls deliver with the proxies to run; see dataplane.Config. Required.
	Proxies func(ctx context.Context, deliver func(map[string]proxy.WatchRequest))
	Agent   *grpc.ClientConn // required: the connection to the agent's gRPC port
	Token   func() string    // required: returns the current ACL token for the agent
}

// ProxyLifecycle drains the proxies of a process before it stops, or after it has been replaced.
type ProxyLifecycle = dataplane.Lifecycle

// NewProxyLifecycle returns the ProxyLifecycle for one call of StartProxies.
func NewProxyLifecycle() *ProxyLifecycle { return dataplane.NewLifecycle() }

// StartTracing starts the span exporter for ProxyConfig. Close it after the proxies have stopped. Without an endpoint, it returns nil.
func StartTracing(log *zap.Logger, endpoint string, sampleRatio float64) (exporter *tracing.Exporter, err error) {
	if endpoint != "" {
		exporter, err = tracing.NewExporter(tracing.Config{Logger: log.Named("tracing"), Endpoint: endpoint, SampleRatio: sampleRatio})
	}
	return exporter, err
}

// StartProxies starts the actor tree of a process that runs proxies but no agent.
func StartProxies(ctx context.Context, cfg ProxyConfig) (*Agent, error) {
	sys, log := NewSystem(logs.Slog(cfg.Logger.Named("actor"))), cfg.Logger.Named("proxy")
	agent := &dataplane.Agent{Logger: log, Conn: cfg.Agent, Token: cfg.Token}
	busy := new(activity)
	proxies := dataplane.New(dataplane.Config{
		Logger: cfg.Logger.With(logfield.Actor(dataplane.Name)),
		Drain:  cfg.Drain, Admin: cfg.Admin, Certificates: cfg.Certificates, Proxies: cfg.Proxies, WatchSnapshots: agent.WatchSnapshots,
		Shared: cfg.Shared, Lifecycle: cfg.Lifecycle, Listen: cfg.Listen, Memory: cfg.Memory, Tracing: cfg.Tracing, ReportTraffic: agent.ReportTraffic,
		Guard: func(produce actor.Producer) actor.Producer { return guarded(produce, log, busy) },
	})
	tree := []child{{name: dataplane.Name, policy: oneForOne, produce: proxies, activity: busy, onHang: reportHang}} // traffic flows without the actors
	return startTree(ctx, sys, tree, treeOptions{log: log, onStopped: sys.Shutdown})
}
