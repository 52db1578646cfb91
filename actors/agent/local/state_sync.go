package local

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// remoteState is what the catalog has of this node.
type remoteState struct {
	node     *wire.Node // nil: the catalog does not have the node
	services map[string]*wire.NodeService
	checks   wire.HealthChecks
	partial  bool // ACLs may hide instances from before a restart
}

// newRemoteState returns the answer of the catalog about the node, or nothing if the
// answer is about another node: the catalog also finds nodes by a prefix of their ID.
func newRemoteState(name string, node *wire.NodeServices, checks wire.HealthChecks) remoteState {
	if node == nil || node.Node == nil || !identity.Equal(node.Node.Node, name) {
		return remoteState{}
	}
	return remoteState{node: node.Node, services: node.Services, checks: checks}
}

// A write is one request to the catalog, about one service, one check or the node.
// Either register or deregister is set.
type write struct {
	subject    string // for log lines, such as "service 'web'"
	about      logNames
	register   *wire.RegisterRequest
	deregister *wire.DeregisterRequest
	removes    recordKey // what deregister is about
	byAgent    bool      // register is a report; see planReports
	fromConfig bool      // the write is about a definition in a configuration file
	premature  bool      // the service is starting, and ACLs may hide the catalog's copy

	service *service // the registration when the write was planned
	checks  []*check

	followUps []*write // made after this write has succeeded
	fallbacks []*write // made if the servers reject the new definition; see planFallbacks
}

// logNames holds the log fields of a write.
type logNames struct{ service, serviceName, check string }

// blocked returns the metric that counts the write if the token lacks the right.
func (w *write) blocked() metric.Counter {
	switch {
	case w.deregister != nil && w.deregister.ServiceID != "":
		return metric.BlockedServiceDeregistration
	case w.deregister != nil:
		return metric.BlockedCheckDeregistration
	case w.register.Service != nil:
		return metric.BlockedServiceRegistration
	case len(w.register.Checks) > 0:
		return metric.BlockedCheckRegistration
	default:
		return metric.BlockedNodeRegistration
	}
}

// tokenAdvice returns which token the write needs.
func (w *write) tokenAdvice(node *wire.Node, secure bool, denial error) string {
	if needsMeshWrite(denial) {
		return `add a policy with mesh = "write" to the service's token, or remove the setting that the error names`
	}
	service := ""
	switch r := w.register; {
	case r != nil && r.Service != nil:
		service = r.Service.Service
	case r != nil && len(r.Checks) > 0:
		service = r.Checks[0].ServiceName
	case w.service != nil:
		service = w.service.def.Service
	}
	switch {
	case service != "":
		return "set token in the service definition to a token from `consul acl token create -service-identity=" + service + "`"
	case len(w.checks) > 0:
		return "set token in the check definition to " + nodeToken(node)
	default:
		return agentTokenAdvice(node, secure)
	}
}

func agentTokenAdvice(node *wire.Node, secure bool) string {
	if secure {
		return "the cluster manages this agent's token; if this lasts, run `consul status`"
	}
	return "set acl.tokens.agent to " + nodeToken(node)
}

func nodeToken(node *wire.Node) string {
	return "a token from `consul acl token create -node-identity=" + node.Node + ":" + node.Datacenter + "`"
}

// nodeSubject is the subject of the write that updates the node itself.
const nodeSubject = "node info"

// A syncPlan has the writes that bring the catalog in sync. Each is about one thing, so
// a write that is refused does not delay the others.
type syncPlan struct {
	// node updates the node itself; nil: it is in sync. This write comes first, and the
	// others depend on it: if it fails, the name may belong to another node, which
	// would get these services.
	node *write
	// nameTaken is true if the catalog shows a different node with this name. Otherwise, the
	// others are written even if the ACLs deny the update of the node itself.
	nameTaken bool
	others    []*write
	reports   []*write // made for the checks whose writes are rejected
	postponed bool     // a service waits for its checks' first results
}

// withoutNode returns the writes to make if the update of the node is denied. The leader registers the node, and these writes use
// the registrations' tokens.
func (p *syncPlan) withoutNode() []*write {
	return slices.DeleteFunc(slices.Clone(p.others), func(w *write) bool { return p.nameTaken || w.premature })
}

func (p *syncPlan) empty() bool { return p.node == nil && len(p.others) == 0 }

// An outcome is the result of a write.
type outcome struct {
	write *write
	err   error
}

// toDeregister returns the services that somebody with the right to do so wants to be
// deregistered. They cannot ask this agent itself, so they have marked the instance in the
// catalog. A new registration replaces the mark.
func (s *state) toDeregister(has remoteState) (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(has.services)) {
		_, marked := has.services[id].Meta[wire.MetaDeregister]
		if svc := s.services[id]; marked && s.isSameService(id, has.services[id].Service) && svc.def.Meta[wire.MetaDeregister] == "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// isSameService reports whether the service that is registered here under an ID has the name that the catalog has for that ID.
// If not, the catalog's instance was written with a different service's token, and must not influence the local one.
func (s *state) isSameService(id, nameInCatalog string) bool {
	svc := s.services[id]
	return svc != nil && svc.def.Service == nameInCatalog
}

// isDisplaced reports whether a different service's instance in the catalog, which may be nil, has made the ACLs reject a local one.
// Consul's servers and earlier releases do not name that cause; see registerAsOwner.
func (s *state) isDisplaced(theirs *wire.NodeService) bool {
	if theirs == nil || len(s.refusals) == 0 {
		return false
	}
	svc := s.services[theirs.ID]
	_, rejected := s.refusals[recordKey{kindService, theirs.ID}.String()]
	return svc != nil && rejected && (svc.def.Service != theirs.Service || svc.def.RepresentedService() != theirs.RepresentedService())
}

// applyRemote takes over changes from the catalog: overridden tags, and which outputs
// it already has. It reports whether the view has changed.
func (s *state) applyRemote(has remoteState) (changed bool) {
	for id, theirs := range has.services {
		changed = s.isSameService(id, theirs.Service) && s.adoptTags(id, theirs.Tags) || changed
	}
	for _, theirs := range has.checks {
		if c := s.checks[theirs.CheckID]; c != nil && c.def.Output == theirs.Output && c.def.Status == theirs.Status {
			s.clearOutputDue(c)
		}
	}
	maps.DeleteFunc(s.deregistered, func(_ recordKey, r removal) bool {
		_, due := s.deregistered[recordKey{kindService, r.serviceID}]
		return s.removedWithService(r) && !due
	})
	return changed
}

// adoptTags takes over tags from the catalog if the service allows others to override
// them. It reports whether the tags have changed.
func (s *state) adoptTags(id string, tags []string) bool {
	svc := s.services[id]
	if svc == nil || !svc.def.EnableTagOverride {
		return false
	}
	next, same := *svc, slices.Equal(svc.def.Tags, tags)
	switch {
	case same && svc.tagsDue: // another agent has set the same tags
		next.tagsDue = false
		s.setService(&next)
		return false
	case same || svc.tagsDue:
		return false
	}
	next.def = withTags(svc.def, slices.Clone(tags))
	s.setService(&next)
	s.updateChecksOf(id)
	return true
}

// planSync returns the writes that bring the catalog in sync at the time at.
// Deregistrations come first: a new service may have an ID that differs from a
// deregistered one only in case.
func (s *state) planSync(has remoteState, at time.Time) syncPlan {
	p := syncPlan{nameTaken: has.node != nil && has.node.ID != "" && has.node.ID != s.node.ID}
	if !nodeInSync(s.node, has.node) {
		r := s.registration("")
		r.SkipNodeUpdate = false
		p.node = &write{subject: nodeSubject, register: r}
	}
	p.others = s.planDeregistrations(has)
	theirChecks := make(map[string]*wire.HealthCheck, len(has.checks))
	for _, c := range has.checks {
		if !s.isDisplaced(has.services[c.ServiceID]) {
			theirChecks[c.CheckID] = c
		}
	}
	withService := map[string]bool{} // checks that are written with their service
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		svc := s.services[id]
		if s.inCatalog(svc, has.services[id]) && !s.isDisplaced(has.services[id]) {
			continue
		}
		checks := s.checksOf(id)
		if s.next.Central.Get(id) != nil { // an entry may have changed while the agent was down; the proxy keeps its status all the same
			checks = slices.DeleteFunc(checks, func(c *check) bool { return c.held(at) && theirChecks[c.def.CheckID] != nil })
		}
		for _, c := range checks {
			withService[c.def.CheckID] = true
		}
		if has.partial && has.node != nil && has.services[id] == nil && slices.ContainsFunc(checks, func(c *check) bool { return c.held(at) }) {
			p.postponed = true // the write would replace the hidden statuses
			continue
		}
		w := s.serviceWrite(svc, checks)
		w.premature = has.node == nil && s.isStarting(id, at)
		p.others = append(p.others, w)
	}
	for _, id := range slices.Sorted(maps.Keys(s.checks)) {
		c := s.checks[id]
		if !withService[id] && (theirChecks[id] == nil || !c.held(at)) && !checkInSync(c.def, theirChecks[id], at.Before(c.outputDue)) {
			p.others = append(p.others, s.checkWrite(c))
		}
	}
	for _, w := range p.others {
		if w.service == nil || has.services[w.service.def.ID] != nil {
			s.planFallbacks(w, theirChecks, at)
		}
	}
	displacedFirst(p.others)
	return p
}

// isStarting reports whether a service still lacks results or config entries that the catalog may have from before a restart.
func (s *state) isStarting(id string, at time.Time) bool {
	return s.unresolved[id] || slices.ContainsFunc(s.checksOf(id), func(c *check) bool { return c.held(at) })
}

// planDeregistrations returns the writes that remove what is or may be in the catalog, but is not registered here.
func (s *state) planDeregistrations(has remoteState) (all []*write) {
	due := s.unconfirmedRemovals()
	for id, theirs := range has.services {
		if (s.services[id] == nil || s.isDisplaced(theirs)) && (!s.server || id != wire.ConsulServiceID) {
			due[recordKey{kindService, id}] = true
		}
	}
	for _, c := range has.checks {
		// A check that has moved to a different service is removed first: its new token may lack access to the old service.
		ours := s.checks[c.CheckID]
		if (ours == nil || ours.def.ServiceID != c.ServiceID) && c.CheckID != wire.SerfCheckID && !due[recordKey{kindService, c.ServiceID}] {
			due[recordKey{kindCheck, c.CheckID}] = true
		}
	}
	for _, key := range sortedKeys(due) {
		all = append(all, s.deregistration(key))
	}
	return all
}

// unconfirmedRemovals returns the deregistered services and checks that still need a write.
func (s *state) unconfirmedRemovals() map[recordKey]bool {
	due := map[recordKey]bool{}
	for key, r := range s.deregistered {
		if !s.removedWithService(r) {
			due[key] = true
		}
	}
	return due
}

// removedWithService reports whether r is a check that the catalog removes together with its service.
func (s *state) removedWithService(r removal) bool {
	return r.serviceID != "" && s.services[r.serviceID] == nil
}

func (s *state) deregistration(key recordKey) *write {
	r := &wire.DeregisterRequest{Datacenter: s.node.Datacenter, Node: s.node.Node, ServiceID: key.id}
	if key.kind == kindCheck {
		r.ServiceID, r.CheckID = "", key.id
	}
	gone := s.deregistered[key]
	r.Token = gone.token
	about := logNames{cmp.Or(r.ServiceID, gone.serviceID), gone.serviceName, r.CheckID}
	return &write{subject: key.String(), about: about, deregister: r, removes: key, fromConfig: gone.fromConfig}
}

// serviceWrite returns the write that registers a service together with checks of it.
// Checks with a token of their own are registered after it.
func (s *state) serviceWrite(svc *service, checks []*check) *write {
	r, def := s.registration(svc.token), *s.forCatalog(svc)
	r.Service = &def // a copy: the endpoints fill in missing fields
	w := &write{subject: recordKey{kindService, def.ID}.String(), register: r, service: svc, fromConfig: svc.fromConfig}
	w.about = logNames{service: def.ID, serviceName: def.Service}
	for _, c := range checks {
		if c.token != svc.token {
			w.followUps = append(w.followUps, s.checkWrite(c))
			continue
		}
		check := *c.def
		r.Checks = append(r.Checks, &check)
		w.checks = append(w.checks, c)
	}
	return w
}

func (s *state) checkWrite(c *check) *write {
	r, def := s.registration(c.token), *c.def
	r.Checks = wire.HealthChecks{&def}
	about := logNames{def.ServiceID, def.ServiceName, def.CheckID}
	return &write{subject: recordKey{kindCheck, def.CheckID}.String(), about: about, register: r, checks: []*check{c}, fromConfig: c.fromConfig}
}

// registration returns a register request for this node that does not update the node
// itself.
func (s *state) registration(token string) *wire.RegisterRequest {
	return &wire.RegisterRequest{
		Datacenter:      s.node.Datacenter,
		ID:              s.node.ID,
		Node:            s.node.Node,
		Address:         s.node.Address,
		TaggedAddresses: s.node.TaggedAddresses,
		NodeMeta:        s.node.Meta,
		Locality:        s.node.Locality,
		SkipNodeUpdate:  true,
		WriteRequest:    wire.WriteRequest{Token: token},
	}
}

// markSynced notes that a write has succeeded. It ignores services and checks that have
// changed since the write was planned.
func (s *state) markSynced(w *write) {
	if w.service != nil && s.services[w.service.def.ID] == w.service {
		next := *w.service
		next.tagsDue, next.unwritten = false, false
		s.setService(&next)
	}
	if w.deregister != nil {
		delete(s.deregistered, w.removes)
	}
	for _, c := range w.checks {
		if s.checks[c.def.CheckID] == c {
			s.clearOutputDue(c)
		}
	}
}

// clearOutputDue notes that the catalog has the newest output of a check.
func (s *state) clearOutputDue(c *check) {
	if !c.outputDue.IsZero() {
		next := *c
		next.outputDue = time.Time{}
		s.setCheck(&next)
	}
}

// nextOutputDue returns the earliest time after at when a delayed output or a held status may be due.
func (s *state) nextOutputDue(at time.Time) (due time.Time, ok bool) {
	for _, c := range s.checks {
		heldUntil := c.heldUntil
		if c.held(at) && at.Before(s.startupEnds) { // it may fail meanwhile
			heldUntil = s.startupEnds
		}
		for _, t := range []time.Time{c.outputDue, heldUntil} {
			if t.After(at) && (!ok || t.Before(due)) {
				due, ok = t, true
			}
		}
	}
	return due, ok
}

// The times between two syncs. Operators know them from Consul.
const (
	syncInterval  = time.Minute // in a cluster of up to syncScale members
	minRetryDelay = time.Second // after the first failure; it doubles with each further one
	maxRetryDelay = 15 * time.Second
	syncScale     = 128
)

// syncIntervalFor returns the time until the next sync after a successful one. It grows
// by one interval each time the cluster doubles beyond syncScale, which limits the load
// on the servers:
// https://developer.hashicorp.com/consul/docs/architecture/anti-entropy
func syncIntervalFor(members int) time.Duration {
	if members <= syncScale {
		return syncInterval
	}
	return syncInterval * time.Duration(1+math.Ceil(math.Log2(float64(members))-math.Log2(syncScale)))
}

// retryDelay returns the time until the next sync after so many failures in a row.
func retryDelay(failures int) time.Duration {
	return backoff.Delay(failures, minRetryDelay, maxRetryDelay)
}

// addJitter adds up to a quarter to a delay, so that agents that started together do
// not sync at the same time. chance is in [0, 1).
func addJitter(d time.Duration, chance float64) time.Duration {
	return d + time.Duration(chance*float64(d)/4)
}

// outputDelay returns how long the write of a new output waits: between half of
// interval and all of it. chance is in [0, 1) and spreads the writes of checks that run
// together.
func outputDelay(interval time.Duration, chance float64) time.Duration {
	return interval/2 + time.Duration(chance*float64(interval)/2)
}
