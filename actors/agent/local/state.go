package local

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// state has the services and checks that are registered at this agent, and the
// description of its node. The catalog is kept in sync with it (state_sync.go).
//
// A request is turned into records, based on the current state. The records are saved
// to disk, and then applied to the state.
type state struct {
	registry
	node   *wire.Node
	server bool // then the leader writes the service "consul" and the check "serfHealth" of this node
	rules  rules

	// deregistered holds the services and checks that are deregistered here, until a write confirms their removal from the catalog.
	// A read cannot confirm it, because ACLs may hide them.
	deregistered map[recordKey]removal

	// unresolved has the IDs of the proxies about which no server has said yet what config entries add.
	unresolved map[string]bool

	updates map[string]*configUpdate // by service ID
	parked  map[recordKey]record     // see state_parked.go

	startupEnds time.Time // see holdStatus

	refusals refusals // of the last sync
	exposed  exposures
	claims   claims
	hadProxy bool // a proxy or gateway has been registered; only they read the view's claims, which each change copies
}

// rules say what may be registered here.
type rules struct {
	scripts, localScripts bool // allow checks that run programs: over HTTP, in configuration files
	ports                 portRange
	exposed               portRange // for checks through proxies
	maxMeta               int       // metadata pairs per service; 0: the default
	tlsDir                string    // check_tls_dir
	dataDir               string
}

// service is a service that is registered here. It is immutable.
type service struct {
	def        *wire.NodeService
	token      string
	fromConfig bool
	// ownTags are the tags that the service was registered with. With EnableTagOverride,
	// def has the tags that the catalog has.
	ownTags []string
	// tagsDue is true until ownTags are in the catalog after they were changed here. Until
	// then they are written to the catalog even if others may override them.
	tagsDue bool
	// unwritten is true from a registration or a restart until the service has been written to the catalog.
	unwritten bool
}

// removal is what the agent keeps of a deregistered service or check.
type removal struct {
	token      string
	fromConfig bool
	serviceID  string // of a check

	serviceName string // for the log
}

// check is a check that is registered here. It is immutable.
type check struct {
	def        *wire.HealthCheck
	run        *wire.CheckType
	token      string
	fromConfig bool
	embedded   bool // it is part of its service's definition
	// expires is the deadline of the result of a TTL check; zero: there is none.
	expires time.Time
	// outputDue is when the catalog must have the newest output. Zero: it has that
	// output, or the next sync writes it.
	outputDue time.Time
	// redefined is true from a new or changed definition until the result first changes. That output is not delayed.
	redefined bool
	// heldUntil is set for a check that has no result because the agent has just started. Until then, the catalog keeps the
	// status from before.
	heldUntil time.Time

	heartbeats heartbeats
}

func (c *check) isAlias() bool { return c.run != nil && c.run.AliasNode+c.run.AliasService != "" }

// held reports whether the catalog does not get the status of the check yet.
func (c *check) held(at time.Time) bool {
	return at.Before(c.heldUntil)
}

// inStartup reports whether the agent has just started, and still waits for first results.
func (s *state) inStartup(at time.Time) bool {
	for _, c := range s.checks {
		if c.held(at) {
			return at.Before(s.startupEnds)
		}
	}
	return false
}

func newState(node *wire.Node, server bool, r rules) *state {
	s := &state{
		registry: newRegistry(), node: node, server: server, rules: r,
		deregistered: map[recordKey]removal{}, unresolved: map[string]bool{}, exposed: newExposures(),
		updates: map[string]*configUpdate{}, claims: newClaims(), parked: map[recordKey]record{},
	}
	s.claims.sidecarPorts = r.ports
	return s
}

// registerService returns the records of a service with its checks and its sidecar
// proxy, or an error if it cannot be registered.
func (s *state) registerService(r *messages.RegisterService) ([]record, error) {
	draft, moves := s.reclaimIDs(r.Authorizer, r.Service, r.Checks...)
	all, err := draft.serviceRecords(r)
	if err != nil {
		return nil, err
	}
	if err := draft.authorize(r.Authorizer, all); err != nil || r.Sidecar == nil {
		return slices.Concat(moves, all, draft.keepDisplaced(all)), err
	}
	checks := r.Sidecar.Checks
	if len(checks) == 0 {
		checks = definition.SidecarChecks(r.Sidecar.Service)
	}
	draft, sideMoves := draft.reclaimIDs(r.Sidecar.Authorizer, r.Sidecar.Service, checks...)
	side, err := draft.registerSidecar(r.Sidecar)
	if err != nil {
		return nil, err
	}
	return slices.Concat(moves, all, sideMoves, side, draft.keepDisplaced(slices.Concat(all, side))), draft.authorize(r.Sidecar.Authorizer, side)
}

func (s *state) serviceRecords(r *messages.RegisterService) ([]record, error) {
	def, err := normalizeService(r.Service)
	if err != nil {
		return nil, err
	}
	if err := s.rules.allowProxyFiles(&def.Proxy); err != nil && r.Authorizer != nil { // a persisted registration still loads
		return nil, err
	}
	if s.server && def.ID == wire.ConsulServiceID {
		return nil, errConsulService
	}
	if other, ok := conflictingID(s.foldedServices, def.ID); ok {
		return nil, fmt.Errorf("service %q is already registered, and the catalog treats %q as the same ID; deregister it first", other, def.ID)
	}
	var rebased []record
	if u := s.updates[def.ID]; u != nil {
		def, rebased = u.rebase(def, r.FromConfig)
	}
	all := append([]record{{
		recordKey: recordKey{kindService, def.ID}, service: def, token: r.Token, fromConfig: r.FromConfig,
	}}, rebased...)
	named := map[string]bool{}
	for _, c := range r.Checks {
		one, err := s.checkRecord(c, def, r.FromConfig)
		if err != nil {
			return nil, err
		}
		one.token, one.fromConfig, one.embedded = r.Token, r.FromConfig, true
		named[one.id] = true
		all = append(all, one)
	}
	all = append(all, s.unpark(all, r)...)
	for _, c := range s.checksOf(def.ID) {
		if !named[c.def.CheckID] && replaces(r, c.record()) {
			all = append(all, record{recordKey: recordKey{kindCheck, c.def.CheckID}})
		}
	}
	return all, nil
}

// replaces reports whether a registration removes a check of its service that it does not list.
func replaces(r *messages.RegisterService, c record) bool {
	return (r.ReplaceChecks || r.ReplaceEmbeddedChecks && c.embedded) && !isMaintenance(c.check)
}

// isMaintenance reports whether the check marks the maintenance mode of its service. An
// operator has turned it on, and only an operator turns it off.
func isMaintenance(c *wire.HealthCheck) bool { return c.CheckID == wire.ServiceMaintPrefix+c.ServiceID }

// deregisterService returns the records that delete a service with its checks and its
// sidecar proxy.
func (s *state) deregisterService(id string) ([]record, error) {
	if s.services[id] == nil {
		return nil, unknownService(id)
	}
	all := s.serviceDeletion(id)
	side := definition.SidecarID(id)
	if svc := s.services[side]; svc != nil && svc.def.LocallyRegisteredAsSidecar {
		all = append(all, s.serviceDeletion(side)...)
	}
	return all, nil
}

func (s *state) serviceDeletion(id string) []record {
	all := append([]record{{recordKey: recordKey{kindService, id}}}, s.updateDeletion(id)...)
	for _, c := range s.checksOf(id) {
		all = append(all, record{recordKey: recordKey{kindCheck, c.def.CheckID}})
	}
	return all
}

// registerCheck returns the record of a check, or an error if it cannot be registered.
func (s *state) registerCheck(r *messages.RegisterCheck) ([]record, error) {
	var def *wire.NodeService
	if r.Check != nil && r.Check.ServiceID != "" {
		svc := s.services[r.Check.ServiceID]
		if svc == nil {
			return nil, fmt.Errorf("ServiceID %q does not exist", r.Check.ServiceID)
		}
		def = svc.def
	}
	draft, moves := s.reclaimIDs(r.Authorizer, def, r.CheckDefinition)
	one, err := draft.checkRecord(r.CheckDefinition, def, r.FromConfig)
	if err != nil {
		return nil, err
	}
	one.token, one.fromConfig = r.Token, r.FromConfig
	all := []record{one}
	return slices.Concat(moves, all, draft.keepDisplaced(all)), draft.authorize(r.Authorizer, all)
}

// deregisterCheck returns the record that deletes a check.
func (s *state) deregisterCheck(id string) ([]record, error) {
	if s.checks[id] == nil {
		return nil, unknownCheck(id)
	}
	return []record{{recordKey: recordKey{kindCheck, id}}}, nil
}

// checkRecord returns the record of a check of a service, or of the node if svc is nil.
// A check that is registered again keeps its result.
func (s *state) checkRecord(c messages.CheckDefinition, svc *wire.NodeService, fromConfig bool) (record, error) {
	def, err := normalizeCheck(c.Check, s.node.Node, svc)
	if err != nil {
		return record{}, err
	}
	switch {
	case !c.Run.RunsProgram():
	case fromConfig && !s.rules.localScripts:
		return record{}, messages.ErrLocalScriptsDisabled
	case !fromConfig && !s.rules.scripts:
		return record{}, messages.ErrScriptsDisabled
	}
	if err := s.rules.allowTLSFiles(c.Run, def.ServiceName); err != nil && !fromConfig {
		return record{}, err
	}
	if before := s.checks[def.CheckID]; before != nil && before.def.ServiceID == def.ServiceID {
		def.Status, def.Output = before.def.Status, before.def.Output
	}
	if other, ok := conflictingID(s.foldedChecks, def.CheckID); ok {
		return record{}, fmt.Errorf("check %q is already registered, and the catalog treats %q as the same ID; deregister it first", other, def.CheckID)
	}
	return record{recordKey: recordKey{kindCheck, def.CheckID}, check: def, run: c.Run}, nil
}

// apply applies records to the state, and returns the services and checks that they concern.
func (s *state) apply(records []record) (changed messages.RegistrationsChanged) {
	for _, r := range records {
		delete(s.parked, r.recordKey)
		switch r.kind {
		case kindService:
			s.applyService(r)
			changed.Services = append(changed.Services, r.id)
		case kindCheck:
			if before := s.checks[r.id]; before != nil {
				changed.Services = append(changed.Services, before.def.ServiceID)
			}
			if r.check != nil {
				changed.Services = append(changed.Services, r.check.ServiceID)
			}
			s.applyCheck(r)
			changed.Checks = append(changed.Checks, r.id)
		case kindUpdate:
			s.applyUpdate(r)
		case kindClaim:
			s.claims.restore(r.id, r.claims)
		}
	}
	s.exposeAfter(records)
	return changed
}

func (s *state) applyService(r record) {
	before := s.services[r.id]
	if r.deleted() {
		if before != nil {
			s.deregistered[r.recordKey] = removal{token: before.token, fromConfig: before.fromConfig, serviceName: before.def.Service}
		}
		s.removeService(r.id)
		return
	}
	delete(s.deregistered, r.recordKey)
	s.hadProxy = s.hadProxy || r.service.Kind != wire.ServiceKindTypical
	next := &service{def: r.service, token: r.token, fromConfig: r.fromConfig, ownTags: r.service.Tags, tagsDue: true, unwritten: true}
	if before != nil && !r.setsTags && slices.Equal(before.ownTags, next.ownTags) {
		next.tagsDue = before.tagsDue
		if next.def.EnableTagOverride && before.def.EnableTagOverride {
			next.def = withTags(next.def, before.def.Tags) // a repeated registration takes no overridden tags back
		}
	}
	s.setService(next)
	s.updateChecksOf(r.id)
}

// withTags returns a copy of a service with other tags.
func withTags(def *wire.NodeService, tags []string) *wire.NodeService {
	next := *def
	next.Tags = tags
	return &next
}

func (s *state) applyCheck(r record) {
	before := s.checks[r.id]
	if r.deleted() {
		if before != nil {
			s.deregistered[r.recordKey] = removal{before.token, before.fromConfig, before.def.ServiceID, before.def.ServiceName}
		}
		s.removeCheck(r.id)
		return
	}
	delete(s.deregistered, r.recordKey)
	next := &check{def: r.check, run: r.run, token: r.token, fromConfig: r.fromConfig, embedded: r.embedded, redefined: true}
	if before != nil && before.def.ServiceID == r.check.ServiceID {
		next.expires, next.heldUntil, next.heartbeats = before.expires, before.heldUntil, before.heartbeats
		next.redefined = before.redefined || !reflect.DeepEqual(before.run, r.run)
	}
	s.setCheck(next)
	if svc := s.services[r.check.ServiceID]; svc != nil {
		s.updateCheck(next, svc.def)
	}
}

// updateChecksOf copies the name and the tags of a service to its checks, as the
// catalog does.
func (s *state) updateChecksOf(serviceID string) {
	for _, c := range s.checksOf(serviceID) {
		s.updateCheck(c, s.services[serviceID].def)
	}
}

func (s *state) updateCheck(c *check, svc *wire.NodeService) {
	if c.def.ServiceName == svc.Service && slices.Equal(c.def.ServiceTags, svc.Tags) {
		return
	}
	next, def := *c, *c.def
	def.ServiceName, def.ServiceTags = svc.Service, svc.Tags
	next.def = &def
	s.setCheck(&next)
}

// restore applies persisted records and those of configuration files. It returns an
// error for each record that cannot be used. For a definition from a configuration file
// this is a definitionError.
func (s *state) restore(records []record) (problems []error) {
	reserved := map[string]bool{} // services of configuration files that this server registers itself
	for _, r := range sortForRestore(records) {
		if r.parked != notParked {
			if s.parked[r.recordKey] = r; r.update != nil {
				s.applyUpdate(r)
			}
			continue
		}
		usable, err := s.restoreRecord(r)
		s.apply(usable)
		if err == nil {
			continue
		}
		if errors.Is(err, errConsulService) {
			reserved[r.id] = true
		}
		switch {
		case len(usable) > 0:
			err = fmt.Errorf("%s cannot run and stays critical: %w", r.recordKey, err)
		case r.fromConfig && !reserved[r.id] && (r.check == nil || !reserved[r.check.ServiceID]):
			err = definitionError{fmt.Errorf("%s from the configuration cannot be registered: %w", r.recordKey, err)}
		default:
			err = fmt.Errorf("%s was skipped: %w", r.recordKey, err)
		}
		problems = append(problems, err)
	}
	for _, svc := range s.services {
		known := *svc
		known.tagsDue = false // the catalog already has the service, and other agents may have overridden its tags
		known.unwritten = !svc.def.EnableTagOverride
		s.setService(&known)
	}
	for id := range s.claims.places {
		if s.services[id] == nil {
			s.updateClaims(id)
		}
	}
	return problems
}

// definitionError is the error of a definition from a configuration file that cannot be
// registered.
type definitionError struct{ error }

func (e definitionError) Unwrap() error { return e.error }

// restoreRecord returns the records to apply for a record that is restored. If it returns
// records and an error, the record is a check that the agent may no longer run.
func (s *state) restoreRecord(r record) ([]record, error) {
	switch r.kind {
	case kindService:
		return s.restoreService(r)
	case kindUpdate, kindClaim:
		return []record{r}, nil
	case kindCheck:
		usable, err := s.restoreCheck(r)
		if !errors.Is(err, messages.ErrScriptsDisabled) && !errors.Is(err, messages.ErrCheckFileDenied) {
			return usable, err
		}
		// Without the check, its service would count as healthy.
		check := *r.check
		check.Status, check.Output = wire.HealthCritical, err.Error()
		r.check, r.run = &check, nil
		if usable, otherErr := s.restoreCheck(r); otherErr == nil {
			return usable, err
		}
		return nil, err
	default:
		return nil, nil
	}
}

func (s *state) restoreCheck(r record) ([]record, error) {
	all, err := s.registerCheck(&messages.RegisterCheck{
		CheckDefinition: messages.CheckDefinition{Check: r.check, Run: r.run}, Token: r.token, FromConfig: r.fromConfig,
	})
	for i := range all {
		if all[i].id == r.id {
			all[i].embedded = r.embedded
		}
	}
	return all, err
}

// restoreResults takes over the results of checks, and what config entries add to proxies, from
// the view that an earlier instance has published. The view may be nil.
func (s *state) restoreResults(view *messages.LocalView) {
	if view == nil {
		return
	}
	for id, config := range view.Central.All() {
		if s.services[id] != nil {
			s.setCentral(id, config)
			s.followExposure(id)
		}
	}
	for id, before := range view.Checks.All() {
		if c := s.checks[id]; c != nil && c.def.ServiceID == before.ServiceID {
			next := c.withResult(before.Status, before.Output)
			next.expires = view.Expires.Get(id)
			s.setCheck(next)
		}
	}
}

// syncUrgency is how soon a new result must be in the catalog.
type syncUrgency int

const (
	syncNone  syncUrgency = iota // nothing has changed
	syncLater                    // only the output has changed
	syncNow                      // the status has changed
)

// setResult sets the result of a check at the time at. If only the output has changed,
// the write to the catalog may wait for up to hold. Further changes do not extend a
// wait that has begun. The first result of a definition does not wait, nor does a failing
// check without output in the catalog.
func (s *state) setResult(id, status, output string, at time.Time, hold time.Duration) (syncUrgency, error) {
	c := s.checks[id]
	switch {
	case c == nil:
		return syncNone, unknownCheck(id)
	case !wire.ValidStatus(status):
		return syncNone, invalidStatus(id, status)
	case c.def.Status == status && c.def.Output == output && !c.held(at):
		return syncNone, nil
	}
	next := c.withResult(status, output)
	next.redefined = false
	s.setCheck(next)
	if c.held(at) && status == wire.HealthCritical && c.def.Status == status { // it may follow another check that has no result yet
		next.outputDue = c.outputDue
		if !c.isAlias() {
			next.heldUntil = s.startupEnds
		}
		return syncLater, nil
	}
	next.heldUntil = time.Time{}
	unexplained := status != wire.HealthPassing && c.def.Output == "" && c.outputDue.IsZero()
	if c.def.Status != status || hold == 0 || c.redefined || unexplained || c.held(at) {
		return syncNow, nil
	}
	next.outputDue = c.outputDue
	if next.outputDue.IsZero() {
		next.outputDue = at.Add(hold)
	}
	return syncLater, nil
}

// withResult returns a copy of the check with another result.
func (c *check) withResult(status, output string) *check {
	def := *c.def
	def.Status, def.Output = status, output
	next := *c
	next.def, next.outputDue = &def, time.Time{}
	return &next
}

// view returns an immutable view of all registrations. It shares what has not changed with the last view.
func (s *state) view() *messages.LocalView {
	v := new(s.next)
	v.Exposed = s.exposed.view.next(func(id string) []*wire.CheckType { return s.exposed.checks[id] })
	if s.hadProxy {
		v.Claims = s.claims.view.next(s.claims.order)
	}
	v.RefusedServices, v.RefusedChecks = s.refusals.byID()
	return v
}

// setMeta replaces the node's metadata, except for the entries that the agent itself
// has set.
func (s *state) setMeta(meta map[string]string) {
	node := *s.node // a copy: a running write may still use the old one
	node.Meta = maps.Clone(meta)
	for k, v := range s.node.Meta {
		if strings.HasPrefix(k, wire.MetaKeyReservedPrefix) {
			if node.Meta == nil {
				node.Meta = map[string]string{}
			}
			node.Meta[k] = v
		}
	}
	s.node = &node
}

func unknownService(id string) error {
	return fmt.Errorf("%w %q. Ensure that the service ID is passed, not the service name.", messages.ErrUnknownService, id) // Consul's text
}

func unknownCheck(id string) error {
	return fmt.Errorf("%w %q. Ensure that the check ID is passed, not the check name.", messages.ErrUnknownCheck, id) // Consul's text
}
