package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// The routes below /v1/agent: https://developer.hashicorp.com/consul/api-docs/agent.

// versionResponse identifies the build.
type versionResponse struct{ SHA, BuildDate, HumanVersion, FIPS string }

// agentVersion answers with what `consul version` prints.
func agentVersion(r *request) (*answer, error) {
	f := &r.api.cfg.Facts
	return jsonAnswer(versionResponse{f.Revision, f.BuildDate, f.Version, ""}), nil
}

// agentActors answers with the state of all actors. Consul has no such route.
func agentActors(r *request) (*answer, error) {
	names := acl.ReadsRegistrations(r.rights(), r.api.cfg.Facts.NodeName)
	actors, err := ask.Do(r.Context(), r.api.cfg.Supervisor, &messages.ListActors{Tree: r.flag("tree"), ChildNames: names})
	if err != nil {
		return nil, err
	}
	return jsonAnswer(orEmpty(actors)), nil
}

// restartTimeout is how long an actor may take to restart, as at the agent's start.
const restartTimeout = time.Minute

// agentRestartActor responds once the actor is ready. The request outlasts its connection, so that the audit log has the result of
// a restart of this listener.
func agentRestartActor(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("actor name")
	}
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(r.Context()), restartTimeout, errors.New("the actor is not ready yet; see `consul actors`"))
	defer cancel()
	if _, err := ask.Do(ctx, r.api.cfg.Supervisor, &messages.RestartActor{Name: r.pathSuffix, By: "HTTP request from " + r.RemoteAddr}); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return emptyAnswer, nil
}

// agentReload reloads the configuration. The answer has a report of the changed keys, which
// Consul's answer does not have.
func agentReload(r *request) (*answer, error) {
	report, err := ask.Do(r.Context(), r.api.cfg.Supervisor, &messages.Reload{})
	if err != nil {
		return nil, err
	}
	report.Applied, report.NeedsRestart = orEmpty(report.Applied), orEmpty(report.NeedsRestart)
	return jsonAnswer(report), nil
}

// agentJoin joins the gossip pool of the agent at an address.
func agentJoin(r *request) (*answer, error) {
	if err := r.checkTenancy(refusePartition); err != nil {
		return nil, err
	}
	if r.pathSuffix == "" {
		return nil, missing("address")
	}
	pool, err := r.pool(r.flag("wan"))
	if err != nil {
		return nil, err
	}
	if _, err := ask.Do(r.Context(), pool, &messages.JoinPool{Addresses: []string{r.pathSuffix}}); err != nil {
		return nil, err
	}
	return emptyAnswer, nil
}

// agentForceLeave changes the status of a failed member to left, in each pool that knows it. With
// ?wan it does so only in the WAN pool, where the name of a server is node.datacenter.
func agentForceLeave(r *request) (*answer, error) {
	if err := r.checkTenancy(refusePartition); err != nil {
		return nil, err
	}
	if r.pathSuffix == "" {
		return nil, missing("node name")
	}
	cfg := &r.api.cfg
	lan, wan := messages.ForceLeaves(r.pathSuffix, cfg.Facts.Datacenter, load(cfg.LANView), load(cfg.WANView))
	if r.flag("wan") {
		lan.Node, wan.Node = "", cmp.Or(wan.Node, r.pathSuffix)
	}
	if err := r.forceLeave(false, lan); err != nil {
		return nil, err
	}
	if err := r.forceLeave(true, wan); err != nil {
		return nil, err
	}
	return emptyAnswer, nil
}

// forceLeave changes the status of a member to left in one pool, unless the request names no node.
func (r *request) forceLeave(wan bool, msg *messages.ForceLeave) error {
	if msg.Node == "" {
		return nil
	}
	pool, err := r.pool(wan)
	if err != nil {
		return err
	}
	msg.Prune, msg.Token = r.flag("prune"), secret.Text(r.secret())
	_, err = ask.Do(r.Context(), pool, msg)
	return err
}

// agentLeave starts the leave plan, or waits for one that is running already. It answers when the
// plan is finished; then the agent stops. ?force leaves even if the cluster loses its quorum.
// The answer has the result of each step, which Consul's answer does not have.
func agentLeave(r *request) (*answer, error) {
	begun, err := ask.Do(r.Context(), r.api.cfg.Leave, &messages.BeginLeave{
		Why:   "HTTP request from " + r.RemoteAddr,
		Force: r.flag("force"),
	})
	if err != nil {
		return nil, err
	}
	steps := []messages.LeaveProgress{}
	for {
		select {
		case step, more := <-begun.Progress:
			if !more {
				return &answer{json: steps, onSent: begun.Delivered}, nil
			}
			if step.Done {
				steps = append(steps, step)
			}
		case <-r.Context().Done(): // the client has closed the connection; the agent still leaves
			begun.Delivered()
			return nil, fmt.Errorf("the client did not wait for the agent to leave: %w", r.Context().Err())
		}
	}
}

// pool returns the gossip actor of a pool.
func (r *request) pool(wan bool) (ask.Address[messages.Gossip], error) {
	if !wan {
		return r.api.cfg.GossipLAN, nil
	}
	if !r.api.cfg.Facts.Server {
		return ask.Address[messages.Gossip]{}, newError(http.StatusInternalServerError, "the WAN pool is for servers only, and this agent is a client")
	}
	if !r.api.cfg.GossipWAN.Exists() {
		return ask.Address[messages.Gossip]{}, messages.ErrNoWANPool
	}
	return r.api.cfg.GossipWAN, nil
}
