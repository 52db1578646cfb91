package health

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// isLocalAlias reports whether the check is an alias of a service of this agent or of
// this node. A check may name this node or leave the name out.
func isLocalAlias(run *wire.CheckType, node string) bool {
	return run.Type() == "alias" && (run.AliasNode == "" || identity.Equal(run.AliasNode, node))
}

// aliasResult returns the result of an alias check: the worst result among the checks
// that it follows. exists is false when the catalog or the agent has no such service or
// node.
func aliasResult(run *wire.CheckType, checks []*wire.HealthCheck, exists bool) result {
	switch {
	case exists:
	case run.AliasService == "":
		return result{wire.HealthCritical, fmt.Sprintf("Node %s could not be found", run.AliasNode)}
	default:
		return result{wire.HealthCritical, fmt.Sprintf("Service %s could not be found on node %s", run.AliasService, run.AliasNode)}
	}
	r := result{wire.HealthPassing, "No checks found."}
	for _, c := range checks {
		failing := fmt.Sprintf("Aliased check %q failing: %s", c.Name, c.Output)
		switch {
		case c.IsCritical():
			return result{wire.HealthCritical, failing}
		case c.Status == wire.HealthWarning:
			r = result{c.Status, failing}
		case r.status == wire.HealthPassing:
			r.output = "All checks passing."
		}
	}
	return r
}

// localAliasResult returns the result of an alias of a service of this agent or of this
// node. readable returns as much of a check as the alias may repeat.
func localAliasResult(run *wire.CheckType, view *messages.LocalView, node string, readable func(*wire.HealthCheck) *wire.HealthCheck) result {
	checks := targetChecks(view, node, run.AliasService, map[string]bool{})
	for i, c := range checks {
		checks[i] = readable(c)
	}
	return aliasResult(run, checks, isRegistered(view, run.AliasService))
}

func isRegistered(view *messages.LocalView, service string) bool {
	return service == "" || view.Services.Get(service) != nil
}

// targetChecks returns the checks that a local alias of the service follows: those of
// the service and those of the node. Among them may be other aliases. Such an alias is
// replaced by the checks that it follows itself, each service only once. Otherwise two
// aliases of each other, or an alias of itself, would stay critical for ever because of
// their own old result. An alias counts with its own result if the service that it
// follows is not registered here, or belongs to another node.
func targetChecks(view *messages.LocalView, node, service string, seen map[string]bool) (all []*wire.HealthCheck) {
	seen[service] = true
	ids := slices.Concat(view.ChecksOf.Get(""), view.ChecksOf.Get(service))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		c, run := view.Checks.Get(id), view.Runs.Get(id)
		switch {
		case run == nil || !isLocalAlias(run, node) || !isRegistered(view, run.AliasService):
			all = append(all, c)
		case !seen[run.AliasService]:
			all = append(all, targetChecks(view, node, run.AliasService, seen)...)
		}
	}
	return all
}

// nodeAliasResult returns the result of an alias of another node or of a service there.
// An alias among the checks of that node counts with its own result: the catalog does
// not have what it follows.
func nodeAliasResult(run *wire.CheckType, n NodeChecks) result {
	exists := n.Known
	if run.AliasService != "" {
		_, exists = n.Services[run.AliasService]
	}
	var checks []*wire.HealthCheck
	for _, c := range n.Checks {
		if identity.Equal(c.Node, run.AliasNode) && (c.ServiceID == "" || c.ServiceID == run.AliasService) {
			checks = append(checks, c)
			exists = exists || c.ServiceID == run.AliasService
		}
	}
	return aliasResult(run, checks, exists)
}
