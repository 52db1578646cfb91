package http

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/overrides"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/agent/service, for the services that are registered at this agent:
// https://developer.hashicorp.com/consul/api-docs/agent/service.

// local returns the services and checks that are registered at this agent.
func (r *request) local() *messages.LocalView {
	if view := load(r.api.cfg.LocalView); view != nil {
		return view
	}
	return &messages.LocalView{}
}

// agentServices lists the services, by ID.
func agentServices(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	filter, err := endpoint.CompileFilter[*consul.AgentService](dispatch.FilterTime(r.Context()), r.param("filter"))
	if err != nil {
		return nil, err
	}
	visible, err := r.filter()
	if err != nil {
		return nil, err
	}
	view := r.local()
	shown := &render.Joined[shownService]{Brackets: "{}", Total: view.Services.Len(), Cache: &r.api.services}
	for id, s := range view.Services.All() {
		if !visible.shows(acl.ServiceRead(s.Service)) {
			continue
		}
		central, reason := view.Central.Get(id), view.RefusedServices[id]
		current := func(c shownService) bool {
			return c.registered == s && c.central == central && c.NotInCatalog == reason
		}
		item, err := shown.Get(id, current, func() (shownService, error) {
			a, err := agentServiceOf(view.Service(id), r.api.cfg.Facts.Datacenter)
			return shownService{a, reason, s, central}, err
		})
		if err != nil {
			return nil, err
		}
		if filter.Match(item.Value.AgentService) {
			shown.Items = append(shown.Items, item)
		}
	}
	return jsonAnswer(shown), filter.Err()
}

// shownService is a service in the list, with a field that Consul does not have.
type shownService struct {
	*consul.AgentService
	NotInCatalog string `json:",omitempty"` // why the ACLs keep it out of the catalog

	registered *wire.NodeService // this and central are the immutable sources of AgentService
	central    *wire.ServiceConfigResponse
}

// How long a request with ?hash waits for a change of a service. Up to 1/hashJitter of the time is
// added at random, so that clients that began together do not all repeat the request together.
const (
	defaultHashWait = 5 * time.Minute // without ?wait
	maxHashWait     = 10 * time.Minute
	hashJitter      = 16
)

// agentService answers with one service. With ?hash it first waits until the hash of the service
// is a different one.
func agentService(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var opts wire.QueryOptions
	if err := r.blockingParams(&opts); err != nil {
		return nil, err
	}
	wait := min(cmp.Or(opts.MaxQueryTime, defaultHashWait), maxHashWait)
	deadline := time.Now().Add(wait + rand.N(wait/hashJitter+1))
	for timedOut := false; ; {
		view := r.local()
		a, hash, err := hashedService(r, view)
		if err != nil {
			return nil, err
		}
		if timedOut || hash != r.param("hash") {
			ans := jsonAnswer(a)
			ans.header = http.Header{"X-Consul-Contenthash": {hash}}
			return ans, nil
		}
		select {
		case <-view.Changed:
		case <-time.After(time.Until(deadline)):
			timedOut = true
		case <-r.api.draining.Done():
			timedOut = true
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
}

// hashedService returns the service in the path of the request, and its hash.
func hashedService(r *request, view *messages.LocalView) (*consul.AgentService, string, error) {
	s := view.Service(r.pathSuffix)
	if s == nil {
		return nil, "", newError(http.StatusNotFound, "unknown service ID: "+r.pathSuffix)
	}
	if err := r.may(acl.ServiceRead(s.Service)); err != nil { // the token or the service may have changed during the wait
		return nil, "", err
	}
	a, err := agentServiceOf(s, r.api.cfg.Facts.Datacenter)
	if err != nil {
		return nil, "", err
	}
	hash, err := contentHash(a)
	if err != nil {
		return nil, "", err
	}
	a.ContentHash = hash
	return a, hash, nil
}

// agentRegister registers a service, its checks and its sidecar.
func agentRegister(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var d wire.ServiceDefinition
	if err := r.decodeRegistration(&d); err != nil {
		return nil, err
	}
	r.audit(audited{Type: "service", Name: d.Name, ID: cmp.Or(d.ID, d.Name)})
	d.Token = r.token()
	msg, err := definition.Service(&d)
	if err != nil {
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	for _, one := range []*messages.RegisterService{msg, msg.Sidecar} {
		if one == nil {
			continue
		}
		if err := wire.ValidateProxy(one.Service); err != nil {
			failed := "Validation failed: "
			if one == msg.Sidecar {
				failed = "Failed Validation: " // as in Consul
			}
			return nil, newError(http.StatusBadRequest, failed+err.Error())
		}
		for _, c := range one.Checks { // otherwise the servers would reject every sync of the service
			if err := wire.CheckDerivedName("check ID", c.Check.CheckID); err != nil {
				return nil, newError(http.StatusBadRequest, err.Error())
			}
		}
		if err := wire.CheckMetaPairs(one.Service.Meta, r.api.cfg.Limits.ServiceMaxMeta); err != nil {
			return nil, newError(http.StatusBadRequest, "Invalid Service Meta: "+err.Error())
		}
	}
	if err := r.mayRegister(msg.Service); err != nil {
		return nil, err
	}
	if err := r.mayOverrideEnvoy(msg); err != nil {
		return nil, err
	}
	r.auditParts(msg)
	r.warnOfService(msg)
	msg.ReplaceChecks, msg.Authorizer = r.flag("replace-existing-checks"), r.localAuthorizer()
	msg.ReplaceEmbeddedChecks = r.flag("replace-embedded-checks")
	if side := msg.Sidecar; side != nil {
		side.ReplaceEmbeddedChecks = msg.ReplaceEmbeddedChecks
		side.ReplaceChecks, side.Authorizer = msg.ReplaceChecks, r.api.localAuthorizer(side.Token)
	}
	return r.registerLocalService(msg)
}

// mayOverrideEnvoy requires mesh:write for the Envoy overrides that a registration or its sidecar adds, if that guard is on. The
// servers check again, but the agent configures its proxies whether or not the catalog accepts them.
func (r *request) mayOverrideEnvoy(msg *messages.RegisterService) error {
	for ; msg != nil && r.api.cfg.Defaults.Load().GuardEnvoyOverrides; msg = msg.Sidecar {
		var approved overrides.List
		if view := load(r.api.cfg.LocalView); view != nil {
			if stored := view.Services.Get(msg.Service.ID); stored != nil && stored.Proxy.DestinationServiceName == msg.Service.Proxy.DestinationServiceName {
				approved = overrides.InProxy(&stored.Proxy)
			}
		}
		if added, ok := overrides.InProxy(&msg.Service.Proxy).Added(approved); ok {
			if err := r.may(acl.MeshWrite); err != nil {
				return added.Denied(err)
			}
		}
	}
	return nil
}

// agentServiceUpdate changes the tags and metadata of a service. Consul has no such route.
func agentServiceUpdate(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("service ID")
	}
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	msg := &messages.UpdateService{ID: r.pathSuffix, Authorizer: r.localAuthorizer()}
	if err := r.decode(&msg.Update); err != nil {
		return nil, err
	}
	if err := msg.Update.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", messages.ErrInvalidUpdate, err)
	}
	if s := r.local().Services.Get(msg.ID); s != nil && s.EnableTagOverride { // start from the catalog's current tags
		r.api.cfg.Local.Tell(&messages.ReadOrders{})
		r.awaitSync()
	}
	if _, err := changeLocal(r, msg); err != nil {
		return nil, err
	}
	reason := r.local().RefusedServices[msg.ID]
	if err := r.reportRejection("service", msg.ID, reason, nil); err != nil {
		return nil, err
	}
	// The caller's token does not replace the service's, which also gets its certificates and may need other permissions.
	if reason != "" {
		return nil, newError(http.StatusConflict, fmt.Sprintf("the service %q is updated at this agent, but not in the catalog: "+
			"the token that registered it no longer exists or lacks service:write; register the service again with a valid token", msg.ID))
	}
	return emptyAnswer, nil
}

// agentDeregister deregisters a service and its checks.
func agentDeregister(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	return changeLocal(r, &messages.DeregisterService{ID: r.pathSuffix, Authorizer: r.localAuthorizer()})
}

// agentServiceMaintenance turns the maintenance mode of a service on or off.
func agentServiceMaintenance(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("service ID")
	}
	on, err := r.enableParam()
	if err != nil {
		return nil, err
	}
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	s := r.local().Services.Get(r.pathSuffix)
	if s == nil {
		return nil, newError(http.StatusNotFound, fmt.Sprintf("%s %q. Ensure that the service ID is passed, not the service name.", messages.ErrUnknownService, r.pathSuffix))
	}
	return r.setMaintenance(on, wire.MaintenanceCheck(s.ID, r.param("reason")))
}

// agentMaintenance turns the maintenance mode of the node on or off.
func agentMaintenance(r *request) (*answer, error) {
	on, err := r.enableParam()
	if err != nil {
		return nil, err
	}
	return r.setMaintenance(on, wire.MaintenanceCheck("", r.param("reason")))
}

// enableParam reads the parameter ?enable.
func (r *request) enableParam() (bool, error) {
	if !r.has("enable") {
		return false, missing("value for enable")
	}
	return r.flag("enable"), nil
}

// setMaintenance registers or deregisters a critical check. That check is the maintenance mode. If
// the mode is on already, the check keeps its reason.
func (r *request) setMaintenance(on bool, check *wire.HealthCheck) (*answer, error) {
	existing := r.local().Checks.Get(check.CheckID)
	is := existing != nil && existing.ServiceID == check.ServiceID
	switch {
	case on == is:
		return emptyAnswer, nil
	case !on:
		return changeLocal(r, &messages.DeregisterCheck{ID: check.CheckID, Authorizer: r.localAuthorizer()})
	default:
		return r.registerLocalCheck(&messages.RegisterCheck{
			CheckDefinition: messages.CheckDefinition{Check: check}, Token: r.token(), Authorizer: r.localAuthorizer(),
		})
	}
}

// localAuthorizer returns the client's permissions for the actors local and health, which make the final decision on a change.
func (r *request) localAuthorizer() messages.LocalAuthorizer { return r.api.localAuthorizer(r.token()) }

// localAuthorizer resolves a token now, so that the actors do not wait for that.
func (a *api) localAuthorizer(token string) messages.LocalAuthorizer {
	rights, node := a.cfg.Invoker.As(acl.Token(a.secretFor(token))).Rights(), a.cfg.Facts.NodeName
	return func(p messages.LocalPermission) error {
		right := acl.ServiceWrite(p.Service)
		if p.Service == "" {
			right = acl.NodeWrite(node)
		}
		if p.Read {
			right.Access = acl.Read
		}
		return endpoint.May(rights, right)
	}
}

// syncTimeout limits how long an answer waits until the change is in the catalog.
const syncTimeout = 3 * time.Second

// changeLocal sends a change to the local actor and waits until it is in the catalog.
func changeLocal(r *request, msg messages.Request[messages.Local, messages.Unit]) (*answer, error) {
	if _, err := ask.Do(r.Context(), r.api.cfg.Local, msg); err != nil {
		return nil, err
	}
	r.awaitSync()
	return emptyAnswer, nil
}

// awaitSync waits until the catalog has what was changed at this agent: a client that changes something often
// reads the catalog next. If the catalog cannot be updated in time, the change is still made, so the error
// is ignored.
func (r *request) awaitSync() {
	ctx, cancel := context.WithTimeout(r.Context(), syncTimeout)
	defer cancel()
	_, _ = ask.Do(ctx, r.api.cfg.Local, &messages.AwaitSync{})
}
