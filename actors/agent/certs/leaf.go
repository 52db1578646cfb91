package certs

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// issueTimeout limits the time to issue a leaf certificate.
const issueTimeout = 30 * time.Second

// errNoIssuer is returned when Config.IssueLeaf is not set.
var errNoIssuer = errors.New("this agent cannot issue certificates for services")

// Messages about leaf certificates.
type (
	// issued carries the result of issuing a certificate.
	issued struct {
		instance *certsActor
		key      leafKey
		root     activeRoot        // the active root when issuing began
		request  *messages.GetLeaf // whose token was used
		cert     *wire.IssuedCert
		err      error
	}
	// leafDue reports that a certificate is due for renewal, or that a blocking request has timed out.
	leafDue struct {
		instance *certsActor
		key      leafKey
	}
	// rootRead carries a watched datacenter's active root, or the watch error.
	rootRead struct {
		datacenter string
		waiting    *meshWaiters
		root       activeRoot
		err        error
	}
)

// meshWaiters holds the pending certificate requests for one datacenter.
type meshWaiters struct {
	root      activeRoot
	services  map[leafKey]*leafWaiters
	stopWatch context.CancelFunc // nil while no request is blocking, so the roots are not watched
}

// leafWaiters holds the pending requests for one service's certificate.
type leafWaiters struct {
	requests []leafRequest // the last one's token is used to issue the next certificate
	issuing  bool
	renewal  mailbox.Timer
}

type leafRequest struct {
	*messages.GetLeaf
	forget func() bool // stops the timeout callback
}

// isAnsweredBy reports whether a request can return this certificate without waiting for a newer one.
func (r leafRequest) isAnsweredBy(have *leaf) bool {
	return r.Seen == 0 || have.cert.ModifyIndex > r.Seen || r.Wait.Err() != nil
}

// getLeaf responds with a service's certificate, immediately or when a newer one exists.
func (a *certsActor) getLeaf(ctx actor.Context, msg *messages.GetLeaf) {
	if a.cfg.IssueLeaf == nil {
		msg.Refuse(errNoIssuer)
		return
	}
	key := keyOf(msg)
	dc := a.waiting[key.datacenter]
	if dc == nil {
		dc = &meshWaiters{services: map[leafKey]*leafWaiters{}}
		a.waiting[key.datacenter] = dc
	}
	service := dc.services[key]
	if service == nil {
		service = &leafWaiters{}
		dc.services[key] = service
	}
	dc.root = dc.root.latest(activeRoot{msg.RootID, msg.RootIndex})
	r := leafRequest{msg, func() bool { return true }}
	if msg.Seen > 0 {
		self := mailbox.Self(ctx)
		r.forget = context.AfterFunc(msg.Wait, func() { self.Tell(&leafDue{a, key}) })
	}
	service.requests = append(service.requests, r)
	a.serveLeaf(ctx, key)
}

// serveLeaf responds to the requests that need not wait. If a new certificate must be issued, all requests share it. Certificates
// are renewed, and roots watched, only while a request is waiting.
func (a *certsActor) serveLeaf(ctx actor.Context, key leafKey) {
	dc := a.waiting[key.datacenter]
	if dc == nil || dc.services[key] == nil || dc.services[key].issuing {
		return
	}
	service := dc.services[key]
	service.renewal.Stop()
	if len(service.requests) > 0 {
		have := a.loads.leaves.current(key, dc.root, time.Now())
		if have == nil {
			a.issueLeaf(ctx, key, dc.root, service)
			return
		}
		have.usedAt = time.Now()
		service.answer(have, false)
		if len(service.requests) > 0 {
			service.renewal.SetDate(ctx, have.renewAt, 0, &leafDue{a, key})
			a.watchRoots(ctx, key.datacenter, dc)
			return
		}
	}
	delete(dc.services, key)
	if len(dc.services) == 0 {
		if dc.stopWatch != nil {
			dc.stopWatch()
		}
		delete(a.waiting, key.datacenter)
	}
}

// answer responds to the requests that this certificate satisfies.
func (w *leafWaiters) answer(have *leaf, isNew bool) {
	w.requests = slices.DeleteFunc(w.requests, func(r leafRequest) bool {
		if !r.isAnsweredBy(have) {
			return false
		}
		r.answer(have, isNew)
		return true
	})
}

func (r leafRequest) answer(have *leaf, isNew bool) {
	r.forget()
	r.Answer(messages.Leaf{Cert: have.cert, New: isNew})
}

// issueLeaf issues a certificate on a goroutine.
func (a *certsActor) issueLeaf(ctx actor.Context, key leafKey, signer activeRoot, service *leafWaiters) {
	service.issuing = true
	request := service.requests[len(service.requests)-1].GetLeaf
	self, base := mailbox.Self(ctx), a.ctx
	go func() {
		ctx, cancel := context.WithTimeout(base, issueTimeout)
		defer cancel()
		cert, err := a.cfg.IssueLeaf(ctx, request)
		self.Tell(&issued{a, key, signer, request, cert, err})
	}()
}

// leafIssued stores a new certificate and responds to the waiting requests. If issuing failed, the old certificate stays in use
// until it expires.
func (a *certsActor) leafIssued(ctx actor.Context, msg *issued) {
	if msg.instance != a {
		return // its requests were answered when the actor restarted
	}
	service := a.waiting[msg.key.datacenter].services[msg.key]
	service.issuing = false
	var have *leaf
	if msg.err == nil {
		a.loads.leaves.evictIdle(msg.key, a.needed, time.Now())
		a.loads.leaves.makeRoom(msg.key, a.awaited)
		have = a.loads.leaves.add(msg.key, msg.cert, msg.root, time.Now(), rand.Float64())
	} else if have = a.loads.leaves.keep(msg.key, msg.root.index, time.Now()); have != nil {
		a.log.Warn("cannot renew a service's leaf certificate; keeping the current one",
			zap.String("service", msg.key.service), logfield.ServiceName(msg.key.service), zap.Time("valid_until", have.cert.ValidBefore), zap.Error(msg.err))
		if last := len(service.requests) - 1; service.requests[last].GetLeaf == msg.request { // try another token next time
			service.requests = slices.Insert(service.requests[:last], 0, service.requests[last])
		}
	}
	if have == nil {
		service.refuse(msg.err)
	} else {
		service.answer(have, msg.err == nil)
	}
	a.serveLeaf(ctx, msg.key)
}

// awaited reports whether any request is waiting for a service's next certificate.
func (a *certsActor) awaited(key leafKey) bool {
	dc := a.waiting[key.datacenter]
	return dc != nil && dc.services[key] != nil
}

// needed reports whether a certificate is awaited, or belongs to a service on this agent.
func (a *certsActor) needed(key leafKey) bool {
	if a.cfg.Local != nil && a.cfg.Local.Load() != nil {
		for _, s := range a.cfg.Local.Load().Services.All() {
			if s.Service == key.service || s.Proxy.DestinationServiceName == key.service {
				return true
			}
		}
	}
	return a.awaited(key)
}

// refuse fails all pending requests.
func (w *leafWaiters) refuse(err error) {
	for _, r := range w.requests {
		r.forget()
		r.Refuse(err)
	}
	w.requests = nil
}

// watchRoots starts watching a datacenter's active root.
func (a *certsActor) watchRoots(ctx actor.Context, datacenter string, dc *meshWaiters) {
	if dc.stopWatch != nil {
		return
	}
	var until context.Context
	until, dc.stopWatch = context.WithCancel(a.ctx)
	self := mailbox.Self(ctx)
	a.cfg.FollowRoots(until, datacenter, func(id string, index uint64, err error) {
		self.Tell(&rootRead{datacenter, dc, activeRoot{id, index}, err})
	})
}

// rootRead reissues the certificates that requests are waiting for if the active root has changed.
func (a *certsActor) rootRead(ctx actor.Context, msg *rootRead) {
	switch {
	case a.waiting[msg.datacenter] != msg.waiting: // no longer watched
	case msg.err != nil:
		a.log.Warn("cannot watch the mesh CA roots; retrying", zap.String("datacenter", msg.datacenter), zap.Error(msg.err))
	default:
		msg.waiting.root = msg.waiting.root.latest(msg.root)
		for key := range msg.waiting.services {
			a.serveLeaf(ctx, key)
		}
	}
}

// endWaits responds to all requests before the actor stops. They get the current certificate, as if they had timed out.
func (a *certsActor) endWaits() {
	for _, dc := range a.waiting {
		for key, service := range dc.services {
			have := a.loads.leaves[key]
			if have == nil || !time.Now().Before(have.cert.ValidBefore) {
				service.refuse(messages.ErrUnavailable)
				continue
			}
			for _, r := range service.requests {
				r.answer(have, false)
			}
		}
	}
	clear(a.waiting)
}

// FollowRoots watches a datacenter's active CA root. It implements the Config field of the same name.
func FollowRoots(ctx context.Context, f *watch.Manager, datacenter string, deliver func(id string, index uint64, err error)) {
	watch.Read(ctx, f, acl.Agent(Name), endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: datacenter}, func(u watch.Update[wire.IndexedCARoots]) {
		if u.Err != nil {
			deliver("", 0, u.Err)
			return
		}
		deliver(u.Reply.ActiveRootID, u.Index, nil)
	})
}

// IssueLeaf generates a private key for a request, and asks the leader to sign its certificate.
func IssueLeaf(ctx context.Context, a dispatch.Access, r *messages.GetLeaf) (*wire.IssuedCert, error) {
	return issue(ctx, a, r.Datacenter, r.TrustDomain, func(trustDomain string) (keyPEM, csrPEM string, err error) {
		if r.MeshGateway {
			return connectca.RequestForGateway(trustDomain, r.Datacenter)
		}
		return connectca.Request(trustDomain, r.Datacenter, r.Service, r.Names...)
	})
}

// IssueServer generates a private key, and asks the leader to sign the certificate that servers present to cluster peers.
func IssueServer(ctx context.Context, a dispatch.Access, datacenter string) (*wire.IssuedCert, error) {
	return issue(ctx, a, datacenter, "", func(trustDomain string) (keyPEM, csrPEM string, err error) {
		return connectca.RequestForServer(trustDomain, datacenter)
	})
}

// issue reads the trust domain if it is empty.
func issue(ctx context.Context, a dispatch.Access, datacenter, trustDomain string, request func(trustDomain string) (keyPEM, csrPEM string, err error)) (*wire.IssuedCert, error) {
	if trustDomain == "" {
		var roots wire.IndexedCARoots
		if err := dispatch.Read(ctx, a, endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: datacenter}, &roots); err != nil {
			return nil, err
		}
		trustDomain = roots.TrustDomain
	}
	key, csr, err := request(trustDomain)
	if err != nil {
		return nil, err
	}
	cert := new(wire.IssuedCert)
	if err := dispatch.Do(ctx, a, dispatch.ConnectCASign, &wire.CASignRequest{Datacenter: datacenter, CSR: csr}, cert); err != nil {
		return nil, err
	}
	cert.PrivateKeyPEM = secret.Text(key)
	return cert, nil
}
