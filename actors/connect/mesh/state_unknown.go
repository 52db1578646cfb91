package mesh

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Stale or missing data affects only the part of a snapshot that depends on it:
//
//   - A failed watch keeps its last value. If a target's datacenter is lost or leaderless, the target becomes the last resort for failover.
//     Losing the local servers says nothing about any target, and changes nothing.
//   - A target without a value has nil instances, and the proxy keeps the ones that it has.
//   - An upstream whose settings, chain, peer or named port are unknown is listed as pending, and the proxy keeps the one that it has.
//   - A transparent proxy gets its first snapshot only when the addresses of its upstreams are known.

// errNoResponse marks a dependency whose watch has timed out.
var errNoResponse = errors.New("no response yet")

// pending reports whether some dependency has neither a result nor an error.
func (res *watchResults) pending() bool {
	for dep := range res.needed {
		if res.results[dep] == (watchResult{}) {
			return true
		}
	}
	return false
}

// timeOut marks the pending dependencies as unknown until they get a result.
func (res *watchResults) timeOut() {
	for dep := range res.needed {
		if res.results[dep] == (watchResult{}) {
			res.results[dep] = watchResult{err: errNoResponse, lost: true}
		}
	}
}

// forgetErrors clears all watch errors and keeps the last values.
func (res *watchResults) forgetErrors() {
	for dep, known := range res.results {
		if known.value == nil {
			delete(res.results, dep)
		} else {
			res.results[dep] = watchResult{value: known.value, lost: known.lost}
		}
	}
}

// unknown lists the missing dependencies and their errors, for operators. partial is true if snap, which may be nil, lacks
// clusters that the proxy should keep. denied is one of the errors that is a denial, or "".
func (res *watchResults) unknown(snap *proxy.Snapshot) (texts []string, partial bool, denied string) {
	for dep := range res.needed {
		known := res.results[dep]
		if known.value != nil || known.err == nil {
			continue
		}
		if e, ok := dep.(entryOf); ok && res.results[ownEntryOf(e)] != (watchResult{}) {
			continue // the proxy's token reads it instead
		}
		if _, ok := dep.(localProxyOf); ok {
			texts = append(texts, "the registration: this agent has no such service")
		} else {
			texts = append(texts, dependencyName(dep)+": "+known.err.Error())
			denied = max(denied, wire.TextFrom(known.err, wire.ErrPermissionDenied))
		}
		partial = partial || snap != nil && res.awaits(dep) && hidesClusters(snap, dep, known.err)
	}
	slices.Sort(texts)
	return texts, partial || snap != nil && snap.Mesher == nil && len(snap.Pending) > 0, denied
}

// awaits reports whether a dependency has no value but can be expected to get one. It cannot if permission is denied, if a prepared
// query does not exist, or if the servers lack the RPC method, as Consul's do for peer trust bundles.
func (res *watchResults) awaits(dep dependency) bool {
	known := res.results[dep]
	if known.value != nil || known.err == nil {
		return known.value == nil
	}
	return !errors.Is(known.err, wire.ErrPermissionDenied) && !queryIsGone(known.err) && !operations.LacksPeering(known.err)
}

// hidesClusters reports whether a proxy should keep its other clusters while a dependency is missing. Mesh and terminating gateways
// select clusters by SNI, so a cluster that they keep stays reachable.
func hidesClusters(snap *proxy.Snapshot, dep dependency, err error) bool {
	switch dep.(type) {
	case gatewaysOf, gatewayHealthOf, hiddenGatewaysOf, renewalsOf, leaderOf, gatewaysTo, queryOf:
		return false
	case instancesOf, importedInstancesOf, imports, entryOf:
		if i, ok := dep.(instancesOf); ok && i.datacenter != snap.Datacenter {
			return false
		}
		return snap.Mesher != nil && errors.Is(err, errNoResponse)
	}
	return snap.Mesher == nil && snap.Service.Kind != wire.ServiceKindTerminatingGateway
}

// omit lists an upstream as pending if it is waiting for a dependency.
func (res *watchResults) omit(snap *proxy.Snapshot, id string, settings *wire.Upstream, missing dependency) {
	if res.awaits(missing) {
		snap.Pending = append(snap.Pending, &proxy.Upstream{ID: id, Settings: settings})
	}
}

// throughGateways routes a target through a datacenter's mesh gateways.
func (res *watchResults) throughGateways(t *proxy.Target, datacenter string, onlyPassing bool) {
	if t.Gateways = need[proxy.Instances](res, gatewaysOf{datacenter}); t.Gateways == nil {
		t.Instances, t.Gateways = nil, noInstances
		return
	}
	t.LastResort = t.LastResort || !t.Gateways.AnyHealthy(false)
	if generation := t.Generation(onlyPassing); generation != "" {
		if renewals := need[int](res, renewalsOf{generation}); renewals != nil {
			t.Renewals = *renewals
		}
	}
}

// isTrue returns a dependency's boolean result, or false while it is unknown.
func (res *watchResults) isTrue(dep dependency) bool {
	result := need[bool](res, dep)
	return result != nil && *result
}

// gatewaysDown reports whether a datacenter has no healthy mesh gateway. A gateway that ACLs hide may be healthy, and servers do not
// tell the anonymous token that they have hidden one.
func gatewaysDown(reply *wire.IndexedNodesWithGateways, reader acl.Rights) bool {
	token, resolved := reader.(*acl.Grant)
	reliable := resolved && !token.Anonymous || reader.Allows(acl.ServiceReadAll) && reader.Allows(acl.NodeReadAll)
	return reliable && !reply.ResultsFilteredByACLs && !(&proxy.Instances{Nodes: reply.Nodes}).AnyHealthy(false)
}

// hidesHealthyGateway reports whether ACLs hide one of the healthy gateways from a reader.
func hidesHealthyGateway(gateways wire.CheckServiceNodes, reader acl.Rights) bool {
	return slices.ContainsFunc(gateways, func(n wire.CheckServiceNode) bool {
		healthy, _ := proxy.HealthOf(&n, false)
		return healthy && !endpoint.CanReadInstance(reader, n)
	})
}

// gatewayLeaf returns a gateway's certificate, or its previous one until the CA has signed the new names. Otherwise an unavailable CA
// would keep a deleted listener open.
func (res *watchResults) gatewayLeaf(dep leafOf) *wire.IssuedCert {
	if leaf := need[wire.IssuedCert](res, dep); leaf != nil || res.lastLeaf == nil || res.lastLeaf.Service != dep.service {
		res.lastLeaf = leaf
	}
	return res.lastLeaf
}

// resolvedSettings holds the settings that config entries add to a registration.
type resolvedSettings struct {
	of      *wire.NodeService
	config  *wire.ServiceConfigResponse
	missing []wire.PeeredServiceName // upstreams that have been registered since
}

// centralSettings returns a registration's settings from config entries. Until the servers respond, it returns the previous
// registration's, if they still apply. Otherwise unavailable servers would keep a removed upstream open.
func (res *watchResults) centralSettings(own *localProxy) *wire.ServiceConfigResponse {
	dep, last := settingsOf{own}, &res.lastSettings
	if config := need[wire.ServiceConfigResponse](res, dep); last.config == nil || !res.awaits(dep) {
		*last = resolvedSettings{of: own.service, config: config}
		return config
	}
	before, now := wire.SettingsRequest(last.of), wire.SettingsRequest(own.service)
	if before.Name != now.Name || before.Mode != now.Mode || before.MeshGateway != now.MeshGateway {
		return nil
	}
	last.missing = slices.DeleteFunc(now.UpstreamServiceNames, func(name wire.PeeredServiceName) bool { return slices.Contains(before.UpstreamServiceNames, name) })
	return last.config
}

// lacks reports whether an upstream's settings are unknown.
func (s *resolvedSettings) lacks(u *wire.Upstream) bool {
	return slices.Contains(s.missing, wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: u.DestinationName}, Peer: u.DestinationPeer})
}

// unansweredError means that a prepared query found no instances, but could not query these datacenters.
type unansweredError struct{ datacenters []string }

func (e *unansweredError) Error() string {
	return "no response from " + strings.Join(e.datacenters, ", ")
}

// unansweredIn returns an unansweredError if a result may be empty only because datacenters did not respond. Peers do not count,
// because their instances are stored locally.
func unansweredIn(reply *wire.PreparedQueryExecuteResponse) error {
	var names []string
	for _, target := range reply.Unanswered {
		if target.Peer == "" {
			names = append(names, target.Datacenter)
		}
	}
	if len(reply.Nodes) > 0 || names == nil {
		return nil
	}
	return &unansweredError{names}
}

// unansweredOf returns the datacenters of an unansweredError, or nil for any other error.
func unansweredOf(err error) []string {
	if missing, ok := errors.AsType[*unansweredError](err); ok {
		return missing.datacenters
	}
	return nil
}

// queryIsGone reports whether an error means that a prepared query does not exist.
func queryIsGone(err error) bool { return errors.Is(err, endpoint.ErrQueryNotFound) }

// dependencyName describes a dependency: instancesOf{"web", "dc1"} becomes "instances of web dc1".
func dependencyName(dep dependency) string {
	v := reflect.ValueOf(dep)
	var text strings.Builder
	for _, r := range v.Type().Name() {
		if unicode.IsUpper(r) {
			text.WriteByte(' ')
		}
		text.WriteRune(unicode.ToLower(r))
	}
	for i := range v.NumField() {
		if field := v.Field(i); !field.IsZero() && field.Kind() != reflect.Pointer {
			fmt.Fprintf(&text, " %v", field)
		}
	}
	return strings.TrimSuffix(text.String(), " of")
}

// fatalError returns the reason why no further snapshot can be built: the token is deleted, or the service is not a proxy.
func (res *watchResults) fatalError(next *proxy.Snapshot) error {
	for _, known := range res.results {
		if tokenIsGone(known.err) {
			return wire.ErrACLNotFound
		}
	}
	if next != nil && next.Service.Kind == wire.ServiceKindTypical {
		return messages.ErrNoProxy
	}
	return nil
}

// tokenIsGone reports whether an error means that the proxy's token does not exist.
// A server that has just started knows no tokens yet, which does not count.
func tokenIsGone(err error) bool {
	return errors.Is(err, wire.ErrACLNotFound) && !errors.Is(err, wire.ErrNoACLsYet)
}
