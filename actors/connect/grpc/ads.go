package grpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/connect/grpc/delta"
	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// aclCheckInterval is how often an idle stream's token is checked.
	aclCheckInterval = 5 * time.Minute
	// coalesceDelay is how long a change waits for related ones. Envoy applies old rules to connections that are already open, so a
	// protocol change and its intentions should arrive together.
	coalesceDelay = 200 * time.Millisecond
)

// StreamAggregatedResources is state-of-the-world xDS. Like Consul, this agent does not support it.
func (s *services) StreamAggregatedResources(stream discovery.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	if err := requireValidToken(s.access(stream.Context())); err != nil {
		return err
	}
	return status.Error(codes.Unknown, "not implemented")
}

// DeltaAggregatedResources serves ADS over delta xDS: it sends Envoy its configuration and every change.
func (s *services) DeltaAggregatedResources(stream discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	p := &envoyStream{
		services: s, stream: stream, access: s.access(stream.Context()), state: delta.New(), requests: make(chan *discovery.DeltaDiscoveryRequest),
		stopWatch: func() {}, status: &messages.Published[messages.ProxyStream]{},
	}
	defer func() { p.stopWatch() }()
	ended := make(chan error, 1)
	go func() { ended <- p.receive() }()
	return p.serve(ended)
}

// envoyStream is one xDS stream. Its fields belong to the goroutine that runs serve.
type envoyStream struct {
	*services
	stream discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer
	access dispatch.Access
	log    *zap.Logger

	requests  chan *discovery.DeltaDiscoveryRequest
	updates   watch.Latest[proxy.Update] // nil until the first request
	held      *proxy.Update              // a change that is waiting for related ones
	coalesce  <-chan time.Time           // fires when held is due; nil if nothing is held
	stopWatch context.CancelFunc
	failures  int              // consecutive watch failures
	retry     <-chan time.Time // fires when the watch should be restarted

	id        string // the proxy's service ID; "" until the first request
	node      string // its node in the catalog; "" if it is registered with this agent
	hasSlot   bool   // see needsSlot
	state     *delta.Stream
	builder   envoy.Builder
	latest    *proxy.Snapshot  // nil until the first snapshot
	resources *envoy.Resources // built from latest
	problem   error            // of that build
	nacks     nackRetry
	status    *messages.Published[messages.ProxyStream]

	partial bool // latest may be incomplete
}

// receive forwards requests to serve until the stream ends.
func (p *envoyStream) receive() error {
	for {
		r, err := p.stream.Recv()
		if err != nil {
			return err
		}
		select {
		case p.requests <- r:
		case <-p.stream.Context().Done():
			return p.stream.Context().Err()
		}
	}
}

func (p *envoyStream) serve(ended <-chan error) error {
	check := time.NewTicker(aclCheckInterval)
	defer check.Stop()
	for {
		updates := p.updates
		if p.coalesce != nil {
			updates = nil
		}
		var err error
		select {
		case r := <-p.requests:
			err = p.request(r)
		case u := <-updates:
			if p.resources != nil && p.changes(u) {
				p.held, p.coalesce = &u, time.After(coalesceDelay)
			} else {
				err = p.update(u)
			}
		case <-p.coalesce:
			u := *p.held
			p.held, p.coalesce = nil, nil
			err = p.update(u)
		case <-p.retry:
			p.watchProxy()
		case <-p.nacks.due:
			err = p.retryRejected()
		case <-check.C:
			err = p.checkAccess()
		case <-p.leaving:
			return errLeaving
		case err := <-ended:
			if errors.Is(err, io.EOF) { // the proxy has closed the stream
				return nil
			}
			return err
		}
		if err == nil {
			err = p.send()
		}
		if err != nil {
			return err
		}
	}
}

// request handles a subscription, ACK or NACK. The first request identifies the proxy.
func (p *envoyStream) request(r *discovery.DeltaDiscoveryRequest) error {
	if err := p.checkAccess(); err != nil {
		return err
	}
	if p.id == "" {
		if err := p.begin(r); err != nil {
			return err
		}
	}
	nack, err := p.state.Receive(r)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if nack == nil {
		return nil
	}
	nack.Text += versionHint(p.builder.EnvoyVersion)
	p.recordNACK(nack)
	return p.failClosed(nack)
}

// recordNACK tells operators about a NACK, unless the builder has caused it on purpose or a retry has only repeated it.
func (p *envoyStream) recordNACK(nack *delta.NACK) {
	if envoy.IsDryRun(nack.Text) {
		return
	}
	repeated := p.nacks.record(nack)
	if repeated {
		return
	}
	metric.XDSRefused.Add(1)
	p.log.Error("Envoy rejected xDS resources (NACK) and keeps their previous versions; the agent retries them with backoff",
		zap.Strings("resources", nack.Names), zap.String("reason", nack.Text))
	p.publishNACK(nack)
}

func (p *envoyStream) publishNACK(nack *delta.NACK) {
	p.updateStatus(func(s *messages.ProxyStream) {
		s.LastRefusal = &messages.ProxyNACK{Time: time.Now(), Resources: nack.Names, Reason: nack.Text}
	})
}

// begin handles the first request and starts watching the proxy that it names.
func (p *envoyStream) begin(r *discovery.DeltaDiscoveryRequest) error {
	if r.GetTypeUrl() == "" {
		return status.Error(codes.InvalidArgument, delta.ErrNoType.Error())
	}
	node := r.GetNode()
	if p.id = node.GetId(); p.id == "" {
		return status.Error(codes.InvalidArgument, "the first request must name the proxy in node.id")
	}
	version, err := envoyVersion(node)
	if err != nil {
		return err
	}
	meta := node.GetMetadata().GetFields()
	if err := noTenancy(meta["namespace"].GetStringValue(), meta["partition"].GetStringValue()); err != nil {
		return err
	}
	p.node = meta["node_name"].GetStringValue()
	p.log = p.services.log.With(zap.String("proxy", p.id))
	p.builder.EnvoyVersion, p.builder.SystemRoots = version, systemRoots
	p.builder.ReportsCluster = meta[envoyreport.ClusterKey].GetStringValue()
	p.status.Publish(&messages.ProxyStream{EnvoyVersion: version, Connected: time.Now()})
	p.claimSlot()
	p.watchProxy()
	return nil
}

// watchProxy subscribes to the proxy's config snapshots, replacing any earlier watch.
func (p *envoyStream) watchProxy() {
	p.stopWatch()
	var until context.Context
	until, p.stopWatch = context.WithCancel(p.stream.Context())
	p.updates, p.retry = make(watch.Latest[proxy.Update], 1), nil
	p.cfg.Mesh.Tell(&proxy.WatchProxy{
		Until: until, ID: p.id, Node: p.node, Token: secret.Text(secretOf(p.stream.Context())), Stream: p.status, Deliver: p.updates.Put,
		Provisional: p.needsSlot(),
	})
}

// updateStatus publishes a change to the status that operators see.
func (p *envoyStream) updateStatus(change func(*messages.ProxyStream)) {
	next := *p.status.Load()
	change(&next)
	p.status.Publish(&next)
}

// requireValidToken returns an error if the caller's token does not exist.
func requireValidToken(a dispatch.Access) error {
	if err := a.May(acl.AnyToken); err != nil {
		return status.Error(codeOf(err, codes.Unauthenticated), "unauthenticated: "+err.Error())
	}
	return nil
}

// checkAccess returns an error unless the token exists and has service:write on the proxy's service. A proxy that already has a
// configuration stays connected through transient ACL failures.
func (p *envoyStream) checkAccess() error {
	err := requireValidToken(p.access)
	if err == nil && p.latest != nil {
		err = p.access.May(acl.ServiceWrite(servedBy(p.latest.Service)))
	}
	if err != nil && p.resources != nil && isTransient(err) {
		return nil
	}
	return err
}

// servedBy returns the service that a proxy represents. A gateway represents itself.
func servedBy(s *wire.NodeService) string { return cmp.Or(s.Proxy.DestinationServiceName, s.Service) }

// send sends every response that is ready, and publishes the resulting status.
func (p *envoyStream) send() error {
	for r := p.state.Next(); r != nil; r = p.state.Next() {
		if err := p.stream.Send(r); err != nil {
			return err
		}
	}
	p.trackRejections()
	p.reportProblem()
	return nil
}
