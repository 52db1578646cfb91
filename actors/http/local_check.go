package http

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/agent/check, for the checks that are registered at this agent:
// https://developer.hashicorp.com/consul/api-docs/agent/check.

// agentChecks lists the checks, by ID.
func agentChecks(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	filter, err := endpoint.CompileFilter[*wire.HealthCheck](dispatch.FilterTime(r.Context()), r.param("filter"))
	if err != nil {
		return nil, err
	}
	visible, err := r.filter()
	if err != nil {
		return nil, err
	}
	var lastPasses map[string]time.Time
	timing := r.flag("timing")
	if timing {
		if lastPasses, err = ask.Do(r.Context(), r.api.cfg.Health, &messages.GetLastPasses{}); err != nil {
			return nil, err
		}
	}
	view := r.local()
	shown := &render.Joined[shownCheck]{Brackets: "{}", Total: view.Checks.Len(), Cache: &r.api.checks}
	for id, c := range view.Checks.All() {
		right := acl.NodeRead(r.api.cfg.Facts.NodeName)
		if c.ServiceID != "" {
			right = acl.ServiceRead(c.ServiceName)
		}
		if !visible.shows(right) || !filter.Match(c) {
			continue
		}
		from := checkSource{check: c, refusal: view.NotInCatalog(c)}
		if timing {
			from.detection, from.passedAgo = servicehealth.Timing(view, id, lastPasses, time.Now())
		}
		item, _ := shown.Get(id, func(cached shownCheck) bool { return cached.from == from }, func() (shownCheck, error) {
			timed := servicehealth.TimedCheck{HealthCheck: *withRefusal(view, render.Check(c)), DetectionTime: from.detection, PassedAgo: from.passedAgo}
			return shownCheck{timed, from}, nil
		})
		shown.Items = append(shown.Items, item)
	}
	return jsonAnswer(shown), filter.Err()
}

// shownCheck is a check in the list.
type shownCheck struct {
	servicehealth.TimedCheck
	from checkSource
}

// checkSource is everything that determines a shownCheck.
type checkSource struct {
	check                *wire.HealthCheck // immutable
	refusal              string
	detection, passedAgo time.Duration
}

// withRefusal returns a check whose output begins with the reason if the ACLs keep it out of the catalog.
func withRefusal(view *messages.LocalView, c *wire.HealthCheck) *wire.HealthCheck {
	reason := view.NotInCatalog(c)
	if reason == "" {
		return c
	}
	shown := *c
	shown.Output = strings.TrimSuffix("Not in the catalog: "+reason+"\n"+c.Output, "\n")
	return &shown
}

// agentCheckRegister registers a check of the node or of a service.
func agentCheckRegister(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var d wire.CheckDefinition
	if err := r.decodeRegistration(&d); err != nil {
		return nil, err
	}
	r.audit(audited{Type: "check", ID: cmp.Or(d.CheckID, d.Name)})
	d.Token = r.token()
	msg, err := definition.Check(&d)
	if err != nil {
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	if id := msg.Check.ServiceID; id != "" && r.local().Services.Get(id) == nil {
		return nil, newError(http.StatusNotFound, fmt.Sprintf("ServiceID %q does not exist", id))
	}
	if err := r.may(checkWrite(r, msg.Check)); err != nil {
		return nil, err
	}
	msg.Authorizer = r.localAuthorizer()
	return r.registerLocalCheck(msg)
}

// agentCheckDeregister deregisters a check.
func agentCheckDeregister(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	return changeLocal(r, &messages.DeregisterCheck{ID: r.pathSuffix, Authorizer: r.localAuthorizer()})
}

// checkResultVerb sets a TTL check to a fixed status.
func checkResultVerb(status string) verb {
	v := put(func(r *request) (*answer, error) { return r.report(status, r.param("note")) }).needing(checkRight)
	v.ttlStatus = func(*request) string { return status }
	return v
}

func checkUpdateVerb() verb {
	v := put(agentCheckUpdate).needing(checkRight)
	v.ttlStatus = func(r *request) string {
		var update checkUpdate
		if r.local().Checks.Get(r.pathSuffix) == nil || r.decode(&update) != nil {
			return ""
		}
		return update.Status
	}
	return v
}

// slowAuthorization is how long a TTL update waits for its token before it is reported. Each report costs a disk write.
const slowAuthorization = 100 * time.Millisecond

// reportUnauthorized passes a TTL update to the local actor as a sign of life, until done is called, and then again if the token was
// rejected. It repeats the report, because a token lookup can outlast the TTL, and the application sends nothing while it waits.
func (r *request) reportUnauthorized(status string) (done func(error)) {
	run, local := r.local().Runs.Get(r.pathSuffix), r.api.cfg.Local
	if run == nil || run.TTL <= 0 || !wire.ValidStatus(status) {
		return func(error) {}
	}
	id, token := r.pathSuffix, secret.Text(r.token())
	report := func(pending bool) {
		local.Tell(&messages.CheckUpdateDenied{ID: id, Status: status, Token: token, Pending: pending})
	}
	waiting, stop := context.WithCancel(r.Request.Context())
	slow := time.AfterFunc(slowAuthorization, func() {
		for more := waiting.Err() == nil; more; more = wallclock.Pause(waiting, max(run.TTL/2, slowAuthorization)) {
			report(true)
		}
	})
	return func(err error) {
		slow.Stop()
		if stop(); err != nil {
			report(false)
		}
	}
}

// checkUpdate is the new result of a TTL check.
type checkUpdate struct{ Status, Output string }

// agentCheckUpdate sets a TTL check to the status in the body.
func agentCheckUpdate(r *request) (*answer, error) {
	var update checkUpdate
	if err := r.decode(&update); err != nil {
		return nil, err
	}
	if !wire.ValidStatus(update.Status) {
		return nil, newError(http.StatusBadRequest, fmt.Sprintf("Invalid check status: '%s'", update.Status))
	}
	return r.report(update.Status, update.Output)
}

// report sends the status of a TTL check to the health actor. If the status is a new one, the answer waits
// until it is in the catalog. Services repeat their status every few seconds, and these reports wait for nothing.
func (r *request) report(status, output string) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	before := r.local().Checks.Get(r.pathSuffix)
	done := r.reportUnauthorized(status) // localAuthorizer can wait for the token again
	msg := &messages.ReportCheck{ID: r.pathSuffix, Status: status, Output: output, Sender: secret.Digest(r.token()), Authorizer: r.localAuthorizer()}
	done(nil)
	if _, err := ask.Do(r.Context(), r.api.cfg.Health, msg); err != nil {
		return nil, err
	}
	if before == nil || before.Status != status {
		r.awaitSync()
	}
	return emptyAnswer, nil
}
