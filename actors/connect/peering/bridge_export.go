package peering

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// exporter is the sending side of a stream. Its fields belong to the goroutine that runs export.
type exporter struct {
	*session
	updates chan func() // to be run on that goroutine
	nonce   uint64
	sent    map[resourceKey]sentVersion // the latest version that was sent or withheld
	byNonce map[string]resourceKey      // the latest versions that were sent
	unsent  problems
	claims  claims
	list    *resource // the names of the exported services; nil until they are known

	services []wire.ExportedService
	watched  map[string]context.CancelFunc // the services whose instances are watched
	// The inputs of the services' synthetic proxies. Each is nil until it is known.
	gateways *wire.IndexedCheckServiceNodes
	roots    *wire.IndexedCARoots
}

type sentVersion struct {
	sum   [sha256.Size]byte
	nonce string
}

// export subscribes to the peer's resources and sends it this cluster's, until ctx is canceled. Send errors need no handling,
// because the stream is then broken and the receiving side gets the cause.
func (s *session) export(ctx context.Context) {
	e := &exporter{
		session: s, updates: make(chan func()), sent: map[resourceKey]sentVersion{}, byNonce: map[string]resourceKey{}, unsent: problems{},
		claims: newClaims(), watched: map[string]context.CancelFunc{},
	}
	heartbeat := &wire.PeerMessage{Heartbeat: &wire.PeerHeartbeat{MaxMessage: wire.MaxPeerMessage}}
	e.send(heartbeat)
	for _, url := range []string{wire.PeerServiceURL, wire.PeerListURL, wire.PeerBundleURL, wire.PeerAddressesURL} {
		if url != wire.PeerAddressesURL || s.dialed != nil {
			e.send(&wire.PeerMessage{Request: &wire.PeerRequest{ResourceURL: url, PeerID: s.peering.PeerID}})
		}
	}
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for {
		select {
		case <-beat.C:
			e.send(heartbeat)
		case reply := <-s.replies:
			e.send(&wire.PeerMessage{Request: reply})
		case nack := <-s.nacks:
			if key, latest := e.byNonce[nack.ResponseNonce]; latest {
				e.failed(key, errors.New(nack.Error.Message))
			}
		case <-s.liveness.probes:
			if e.list != nil { // the peer acknowledges it, and writes nothing
				e.forget(e.list.resourceKey)
				e.offer(*e.list)
			}
		case url := <-s.subscriptions:
			e.subscribe(ctx, url)
		case update := <-e.updates:
			update()
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errDeleted) {
				e.send(&wire.PeerMessage{Terminated: &struct{}{}})
			}
			if s.dialed != nil {
				_ = s.dialed.CloseSend()
			}
			return
		}
	}
}

func (e *exporter) send(m *wire.PeerMessage) { _ = e.stream.Send(wire.PeerMessageFormat.Marshal(m)) }

// resource is an encoded resource.
type resource struct {
	resourceKey
	data []byte
	sum  [sha256.Size]byte
}

func newResource(url, id string, data []byte) resource {
	return resource{resourceKey{url, id}, data, sha256.Sum256(data)}
}

func serviceResource(name string, instances wire.CheckServiceNodes) resource {
	return newResource(wire.PeerServiceURL, name, wire.PeerInstancesFormat.Marshal(&wire.PeerInstances{Nodes: instances}))
}

// offer sends a resource, unless the peer has it or it is too large for the peer. It reports whether it was sent.
func (e *exporter) offer(r resource) (sent bool) {
	if e.sent[r.resourceKey].sum == r.sum {
		return false
	}
	hadProblem := e.unsent[r.resourceKey] != nil
	e.forget(r.resourceKey)
	e.nonce++
	response := &wire.PeerResponse{
		Nonce: fmt.Sprintf("%08x", e.nonce), ResourceURL: r.url, ResourceID: r.id, Resource: wire.PeerResource{TypeURL: r.url, Value: r.data}, Operation: wire.PeerUpsert,
	}
	e.sent[r.resourceKey] = sentVersion{r.sum, response.Nonce}
	message := wire.PeerMessageFormat.Marshal(&wire.PeerMessage{Response: response})
	if len(message) > e.remote.maxMessage {
		e.withhold(response, len(message))
		return false
	}
	e.byNonce[response.Nonce] = r.resourceKey
	_ = e.stream.Send(message)
	e.report(event{sent: true, exportChanged: hadProblem, exportTrouble: e.unsent.summary()})
	return true
}

// withhold reports a resource that is too large, here and to the peer. Without an operation, earlier releases also reject it by name.
func (e *exporter) withhold(r *wire.PeerResponse, size int) {
	why := &wire.PeerMessageSkipped{Size: int64(size), Limit: int64(e.remote.maxMessage)}
	if !e.remote.consul {
		e.send(&wire.PeerMessage{Response: &wire.PeerResponse{Nonce: r.Nonce, ResourceURL: r.ResourceURL, ResourceID: r.ResourceID, Withheld: why.Error()}})
	}
	e.failed(resourceKey{r.ResourceURL, r.ResourceID}, tooLarge{why})
}

func (e *exporter) failed(key resourceKey, err error) {
	e.unsent.add(key, explainUnsent(key.id, err))
	e.report(event{exportChanged: true, exportTrouble: e.unsent.summary()})
}

// forget makes the next offer of a resource send it.
func (e *exporter) forget(key resourceKey) {
	delete(e.byNonce, e.sent[key].nonce)
	delete(e.sent, key)
	delete(e.unsent, key)
}

// watchExport calls use with each reply to a read, on the goroutine of export, until ctx ends.
func watchExport[A, R any](ctx context.Context, e *exporter, read endpoint.Read[A, R], args *A, use func(*R)) {
	watchPrepared(ctx, e, read, args, func(reply *R) func() { return func() { use(reply) } })
}

// watchPrepared calls prepare on the watcher's goroutine, where slow work delays no heartbeat, and runs its result on the goroutine of
// export. While a slow peer holds that up, the watcher waits, and then continues with the latest reply.
func watchPrepared[A, R any](ctx context.Context, e *exporter, read endpoint.Read[A, R], args *A, prepare func(*R) func()) {
	watch.Read(ctx, e.Watches, acl.Agent(Name), read, args, func(u watch.Update[R]) {
		if u.Err != nil || !holdUntil(ctx, e.isPeered) {
			return
		}
		use := prepare(u.Reply)
		update := func() {
			if ctx.Err() == nil {
				use()
			}
		}
		select {
		case e.updates <- update:
		case <-ctx.Done():
		}
	})
}

// holdUntil holds back a reply while the latest state forbids sending it, and returns false if ctx is canceled first. A watch is
// canceled only some time after its peering or export was deleted, so its reply may contain later writes. The reply cannot be
// dropped, because the deletion may be undone before it cancels the watch.
func holdUntil(ctx context.Context, allowed func() bool) bool {
	for !allowed() {
		if !wallclock.Pause(ctx, retryDelay) {
			return false
		}
	}
	return true
}

func (e *exporter) isPeered() bool {
	_, err := e.current()
	return err == nil
}

// subscribe starts sending one resource type. The service list is sent along with the instances.
func (e *exporter) subscribe(ctx context.Context, url string) {
	here := &wire.DCSpecificRequest{Datacenter: e.Datacenter}
	switch url {
	case wire.PeerServiceURL:
		watchExport(ctx, e, endpoint.PeerExports, &wire.DCSpecificRequest{Datacenter: e.Datacenter, PeerName: e.peering.Name}, func(r *wire.PeerExports) { e.offerServices(ctx, r.Services) })
		watchExport(ctx, e, endpoint.PeerGateways, here, func(r *wire.IndexedCheckServiceNodes) { e.gateways = r; e.offerProxies() })
		watchExport(ctx, e, endpoint.ConnectCARoots, here, func(r *wire.IndexedCARoots) { e.roots = r; e.offerProxies() })
	case wire.PeerBundleURL:
		watchExport(ctx, e, endpoint.ConnectCARoots, here, func(r *wire.IndexedCARoots) {
			bundle := &wire.TrustBundle{TrustDomain: r.TrustDomain}
			for _, root := range r.Roots {
				bundle.RootPEMs = append(bundle.RootPEMs, root.RootCert)
			}
			e.offer(newResource(url, "roots", wire.TrustBundleMessage.Marshal(bundle)))
		})
	case wire.PeerAddressesURL:
		watchExport(ctx, e, endpoint.PeerAddresses, here, func(r *wire.IndexedAddresses) {
			if len(r.Addresses) > 0 {
				e.offer(newResource(url, "server-addrs", wire.PeerTextsFormat.Marshal(&wire.PeerTexts{Texts: r.Addresses})))
			}
		})
	}
}

// offerServices sends the list of exported services, and watches their instances.
func (e *exporter) offerServices(ctx context.Context, services []wire.ExportedService) {
	var names []string
	before := e.watched
	e.services, e.watched = services, map[string]context.CancelFunc{}
	for _, s := range services {
		names = append(names, s.Name)
		if e.watched[s.Name] = before[s.Name]; e.watched[s.Name] == nil {
			e.watched[s.Name] = e.watchInstances(ctx, s.Name)
		}
		delete(before, s.Name)
	}
	for name, stop := range before {
		stop()
		e.claims.drop(name)
		e.forget(resourceKey{wire.PeerServiceURL, name})
		e.forget(resourceKey{wire.PeerServiceURL, name + proxySuffix})
	}
	list := newResource(wire.PeerListURL, "exported-service-list", wire.PeerTextsFormat.Marshal(&wire.PeerTexts{Texts: names}))
	e.list = &list
	e.offer(list)
	e.report(event{exported: &names, exportChanged: true, exportTrouble: e.unsent.summary()})
	e.offerProxies()
}

func (e *exporter) watchInstances(ctx context.Context, name string) (stop context.CancelFunc) {
	watching, stop := context.WithCancel(ctx)
	if strings.HasSuffix(name, proxySuffix) { // the peer uses that name for the mesh gateways
		return stop
	}
	args := &wire.ServiceSpecificRequest{Datacenter: e.Datacenter, ServiceName: name}
	watchPrepared(watching, e, endpoint.HealthServiceNodes, args, func(r *wire.IndexedCheckServiceNodes) func() {
		if !holdUntil(watching, func() bool { return e.View().IsExported(name, e.peering.Name) }) {
			return func() {}
		}
		instances := exportedInstances(r.Nodes)
		encoded, claims := serviceResource(name, instances), claimsOf(name, instances)
		return func() {
			if e.offer(encoded) {
				e.resend(ctx, e.claims.record(name, claims))
			}
		}
	})
	return stop
}

// resend reads services again and sends them, even if they are unchanged.
func (e *exporter) resend(ctx context.Context, services []string) {
	for _, name := range services {
		key := resourceKey{wire.PeerServiceURL, name}
		e.sent[key] = sentVersion{nonce: e.sent[key].nonce}
		e.watched[name]()
		e.watched[name] = e.watchInstances(ctx, name)
	}
}

// offerProxies sends the mesh gateways as the proxies of each service.
func (e *exporter) offerProxies() {
	if e.gateways == nil || e.roots == nil {
		return
	}
	from := origin{peer: e.peering.Name, datacenter: e.Datacenter, trustDomain: e.roots.TrustDomain}
	for _, s := range e.services {
		e.offer(serviceResource(s.Name+proxySuffix, from.proxies(s, e.gateways.Nodes)))
	}
}
