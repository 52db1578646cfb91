package envoy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Builder builds the xDS resources of one proxy. It caches its work, so a new snapshot costs only as much as it changes.
//
//	add                builds a resource every time
//	addCached, cached  build it once for this proxy, until its inputs change
//	cacheSection       does the same for everything that a function adds
//	addShared          builds it once for all proxies that share a value in their snapshots
type Builder struct {
	EnvoyVersion   string // "": unknown; see downgrades
	ReportsCluster string // the bootstrap's cluster for traffic reports; "": the proxy sends none
	// SystemRoots returns the agent's system CAs in PEM, which Envoy cannot find by itself. nil: there are none.
	SystemRoots func() string

	cache    map[any]any // the values that the last build used, by their inputs
	outbound *largeSection

	offered    Resources    // the last configuration
	protective []resourceID // of the last configuration
	rejections map[resourceID]*rejection
}

// draft is the configuration being built.
type draft struct {
	*proxy.Snapshot
	version   envoyversion.Version
	resources *Resources
	problems  []error
	// protective lists the resources that Envoy must not keep an older version of. See Builder.Rejected.
	protective []resourceID
	fallback   fallback // which extensions the listeners omit

	previous, needed map[any]any // the cache entries of the previous build, and of this one
	variant          variant
	clusterRanks     map[string]int  // see takeCluster
	protected        map[string]bool // an API gateway's protected services; see pinned

	ofService
	logs           accessLogs
	reportsCluster string
	systemRoots    func() string
}

// ofService holds the results of the local service's configuration that other resources depend on.
type ofService struct {
	app, public string                                // the names of the local cluster and the public listener
	tracing     *httpv3.HttpConnectionManager_Tracing // for all HTTP connection managers; nil: see noTracing
}

// variant holds the settings that make resources differ between proxies with the same upstreams.
type variant struct {
	trustDomain, trusted, tls string
	fetchTimeoutMs            int // the initial fetch timeout for EDS and RDS; negative: Envoy's default
	maxRequestHeadersKB       int // 0: Envoy's default
	connectionAge             time.Duration
}

// setVariant records the proxy's variant.
func (c *draft) setVariant(fetchTimeoutMs *int, maxRequestHeadersKB, connectionAgeMs int) {
	c.variant = variant{trustDomain: c.Roots.TrustDomain, trusted: strings.Join(c.Roots.TrustDomains(), " "), fetchTimeoutMs: -1, maxRequestHeadersKB: maxRequestHeadersKB}
	c.variant.connectionAge, _ = proxy.ConnectionAgeOf(connectionAgeMs) // already reported with the other settings
	if c.Mesh != nil && c.Mesh.TLS != nil && c.Mesh.TLS.Outgoing != nil {
		out := c.Mesh.TLS.Outgoing
		c.variant.tls = strings.Join(slices.Concat([]string{out.TLSMinVersion, out.TLSMaxVersion}, out.CipherSuites, c.Curves.Outgoing), " ")
	}
	if fetchTimeoutMs != nil {
		c.variant.fetchTimeoutMs = *fetchTimeoutMs
	}
}

// adsSource returns the config source for EDS and RDS: the existing ADS stream.
func (c *draft) adsSource() *corev3.ConfigSource {
	source := ads()
	if c.variant.fetchTimeoutMs >= 0 {
		source.InitialFetchTimeout = milliseconds(c.variant.fetchTimeoutMs)
	}
	return source
}

// Build returns the xDS resources for a snapshot. The error lists omitted resources and settings without effect; the result is
// still usable.
func (b *Builder) Build(snap *proxy.Snapshot) (*Resources, error) {
	c := b.buildDraft(snap, asConfigured)
	c.replaceRejected(b)
	return c.resources, errors.Join(c.problems...)
}

// buildDraft builds the configuration, regardless of what Envoy has rejected.
func (b *Builder) buildDraft(snap *proxy.Snapshot, f fallback) *draft {
	c := &draft{Snapshot: snap, fallback: f, resources: newResources(), previous: b.cache, needed: map[any]any{}, reportsCluster: b.ReportsCluster}
	c.version, c.systemRoots = envoyversion.Version(b.EnvoyVersion), b.SystemRoots
	c.log()
	if snap.Service.Kind == wire.ServiceKindConnectProxy {
		c.sidecar(b)
	} else {
		c.gateway()
		c.extend(b, "")
	}
	c.callLambdas(b)
	c.keepUnknown()
	c.problems = append(c.problems, snap.RouteProblems()...)
	c.problems = append(c.problems, snap.RateLimits().Problems...)
	c.downgrade()
	b.cache = c.needed
	return c
}

// problem records why a resource is omitted, which makes the configuration partial. It ignores a nil error.
func (c *draft) problem(what string, err error) {
	c.warn(what, err)
	c.resources.Partial = c.resources.Partial || err != nil
}

// warn records a setting that has no effect. Unlike problem, it leaves the configuration complete. It ignores a nil error.
func (c *draft) warn(what string, err error) {
	if err != nil {
		c.problems = append(c.problems, fmt.Errorf("%s: %w", what, err))
	}
}

// log sets up the proxy's access logs.
func (c *draft) log() {
	type logs struct{ of *wire.NodeService }
	type built struct {
		accessLogs
		err error
	}
	m := cached(c, logs{c.Service}, func() built {
		l, err := accessLogsOf(&c.Service.Proxy.AccessLogs)
		return built{l, err}
	})
	c.logs = m.accessLogs
	c.warn("AccessLogs", m.err)
}

// listener returns a listener without filters.
func (c *draft) listener(name string, address *corev3.Address, direction corev3.TrafficDirection) *listenerv3.Listener {
	return &listenerv3.Listener{Name: name, Address: address, TrafficDirection: direction, AccessLog: c.logs.listeners}
}

// encoded is a resource, or the error from building it.
type encoded struct {
	resource *Resource
	err      error
}

func encode(m proto.Message, needs []string) encoded {
	if l, ok := m.(*listenerv3.Listener); ok {
		if err := checkAddress(l.GetAddress()); err != nil {
			return encoded{err: proxy.Refusal("the listener", err)}
		}
	}
	r, err := Encode(m, needs...)
	return encoded{r, err}
}

func (c *draft) put(kind Kind, name string, e encoded) {
	c.problem(name, e.err)
	if e.err == nil {
		c.resources.Of[kind][name] = e.resource
	}
}

// add adds a resource. For needs, see Resource.Needs.
func (c *draft) add(kind Kind, name string, m proto.Message, needs ...string) {
	c.put(kind, name, encode(m, needs))
}

// part is a resource's cache key: equal keys must mean equal resources. inputs is comparable, and contains plain values and
// pointers into the snapshot.
type part struct {
	kind   Kind
	name   string
	inputs any
}

// addCached adds a resource that is rebuilt only if its inputs change.
func (c *draft) addCached(kind Kind, name string, inputs any, produce func() proto.Message, needs ...string) {
	c.put(kind, name, cached(c, part{kind, name, inputs}, func() encoded { return encode(produce(), needs) }))
}

// cached returns the result of produce, reusing the previous build's value if the inputs are equal.
func cached[K comparable, T any](c *draft, inputs K, produce func() T) T {
	have, ok := c.needed[inputs]
	if !ok {
		have, ok = c.previous[inputs]
	}
	if !ok {
		have = produce()
	}
	c.needed[inputs] = have
	return have.(T)
}

// addShared adds a resource that is built once for all proxies that share a value and have equal inputs. It lives as long as that
// value, so inputs must not point to anything shorter-lived.
func (c *draft) addShared(with *proxy.Derived, kind Kind, name string, inputs any, produce func() proto.Message, needs ...string) {
	c.put(kind, name, proxy.Derive(with, part{kind, name, inputs}, func() encoded { return encode(produce(), needs) }))
}
