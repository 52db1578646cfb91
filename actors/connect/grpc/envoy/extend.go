package envoy

import (
	"fmt"
	"maps"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Extensions are applied to the finished configuration. Resources shared with other proxies are replaced, never modified.

// extend applies the proxy's own extensions. One that fails changes nothing, unless it is mandatory: the listeners that it applies to
// then refuse traffic. The rest of the configuration is still delivered, so that changed intentions take effect.
func (c *draft) extend(b *Builder, protocol string) {
	all := c.Extensions(b.EnvoyVersion)
	for _, e := range all {
		switch err := c.apply(e, func(x *extended) error { return x.own(all, protocol) }); {
		case err == nil:
		case e.Mandatory():
			c.refuseAt(func(name string, l *listenerv3.Listener) bool {
				return c.Service.Kind != wire.ServiceKindConnectProxy || e.Inbound && c.isInbound(name) || e.Outbound && c.isOutbound(name, l)
			}, e.Failure(err))
		default:
			c.warn("the extension "+e.Name, err)
		}
	}
}

// apply runs an extension's change on a copy of the resources, and keeps the copy if the change succeeds.
func (c *draft) apply(e *proxy.Extension, change func(x *extended) error) error {
	if e.Err != nil {
		return e.Err
	}
	x := &extended{draft: c, extension: e}
	for kind, all := range c.resources.Of {
		x.of[kind] = maps.Clone(all)
	}
	if err := change(x); err != nil {
		return err
	}
	if c.fallback.omits(e) { // its clusters stay, so that those of other extensions keep their names
		x.of[Listener] = c.resources.Of[Listener]
	}
	for _, name := range slices.Sorted(maps.Keys(x.of[Listener])) {
		if (e.Required || e.Mandatory()) && x.of[Listener][name] != c.resources.Of[Listener][name] {
			c.protective = append(c.protective, resourceID{Listener, name})
		}
	}
	c.resources.Of, c.problems = x.of, append(c.problems, x.refusals...)
	return nil
}

// extended is a configuration that an extension is modifying.
type extended struct {
	*draft
	extension *proxy.Extension
	of        [Kinds]map[string]*Resource
	refusals  []error
}

// edit calls change for each resource of a kind, in name order. change reports whether it modified the resource.
func edit[M proto.Message](x *extended, kind Kind, change func(name string, m M) (bool, error)) error {
	for _, name := range slices.Sorted(maps.Keys(x.of[kind])) {
		old := x.of[kind][name]
		m, err := old.Body.UnmarshalNew()
		if err != nil {
			return err
		}
		changed, err := change(name, m.(M))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if !changed {
			continue
		}
		if x.of[kind][name], err = Encode(m, old.Needs...); err != nil {
			return err
		}
	}
	return nil
}

// isInbound reports whether a listener is the public listener, and isOutbound whether it takes the service's outbound traffic.
// Listeners for exposed paths are neither.
func (c *draft) isInbound(listener string) bool { return listener == c.public }

func (c *draft) isOutbound(listener string, l *listenerv3.Listener) bool {
	return !c.isInbound(listener) && l.GetTrafficDirection() != corev3.TrafficDirection_INBOUND
}

// editChains changes the filter chains of all listeners.
func (x *extended) editChains(change func(chain *listenerv3.FilterChain) (bool, error)) error {
	return edit(x, Listener, func(_ string, l *listenerv3.Listener) (bool, error) {
		any := false
		for _, chain := range chainsOf(l) {
			changed, err := change(chain)
			if err != nil {
				return false, err
			}
			any = any || changed
		}
		return any, nil
	})
}

// addFilter inserts the extension's filter into the filter chains of its direction. insert reports whether a chain can take the
// filter. If strict is set, a chain that cannot is emptied, so it closes connections; unfit says why.
func (x *extended) addFilter(strict bool, unfit error, insert func(*listenerv3.FilterChain) (bool, error)) error {
	return edit(x, Listener, func(name string, l *listenerv3.Listener) (changed bool, _ error) {
		if e := x.extension; x.Service.Kind == wire.ServiceKindConnectProxy && (e.Inbound && !x.isInbound(name) || e.Outbound && !x.isOutbound(name, l)) {
			return false, nil // a gateway's listeners are in both directions
		}
		closed := false
		for _, chain := range chainsOf(l) {
			inserted, err := insert(chain)
			if err != nil {
				return false, err
			}
			if changed = changed || inserted; !inserted && strict && len(chain.GetFilters()) > 0 {
				chain.Filters, closed = nil, true
			}
		}
		if closed {
			why := proxy.Refusal("a filter chain of the listener "+name, x.extension.Failure(unfit))
			recordReason(l, refusalKey, why)
			x.refusals = append(x.refusals, why)
		}
		return changed || closed, nil
	})
}

// editRequests modifies a filter chain's HTTP connection manager. It reports whether there is one.
func editRequests(chain *listenerv3.FilterChain, change func(m *httpv3.HttpConnectionManager) error) (bool, error) {
	m := new(httpv3.HttpConnectionManager)
	at := slices.IndexFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool { return f.GetTypedConfig().MessageIs(m) })
	if at < 0 {
		return false, nil
	}
	if err := proto.Unmarshal(chain.GetFilters()[at].GetTypedConfig().GetValue(), m); err != nil {
		return false, err
	}
	if err := change(m); err != nil {
		return false, err
	}
	chain.Filters[at] = networkFilter(chain.GetFilters()[at].GetName(), m)
	return true, nil
}

// insertIndex returns the position at which to insert a filter.
func insertIndex[F interface{ GetName() string }](filters []F, where extension.Insert) (int, error) {
	is := func(f F) bool { return f.GetName() == where.FilterName }
	first := slices.IndexFunc(filters, is)
	last := first
	for i, f := range filters {
		if is(f) {
			last = i
		}
	}
	at := map[string]int{"BeforeFirstMatch": first, "AfterFirstMatch": first + 1, "BeforeLastMatch": last, "AfterLastMatch": last + 1}
	switch i, ok := at[where.Location]; {
	case where.Location == "First":
		return 0, nil
	case where.Location == "Last", ok && first >= 0 && i == len(filters):
		return 0, fmt.Errorf("the insert location %q comes after the filter that forwards the traffic", where.Location)
	case !ok || first < 0:
		return 0, fmt.Errorf("failed to find insert location %q for %q", where.Location, where.FilterName)
	default:
		return i, nil
	}
}

// extraFilter is an HTTP or network filter that an extension adds.
type extraFilter struct {
	name, kind string
	content    fields
	where      extension.Insert // without a location: before the last filter
}

// insertRequests inserts the filter into an HTTP filter chain, and reports whether the chain is one.
func (e *extraFilter) insertRequests(chain *listenerv3.FilterChain) (bool, error) {
	return editRequests(chain, func(m *httpv3.HttpConnectionManager) error {
		config, err := typedConfig(e.kind, e.content)
		if err != nil {
			return err
		}
		at, err := insertIndex(m.HttpFilters, e.at(router))
		if err != nil {
			return err
		}
		m.HttpFilters = slices.Insert(m.HttpFilters, beforeRateLimit(m.HttpFilters, at), &httpv3.HttpFilter{Name: e.name, ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: config}})
		return nil
	})
}

// insertConnections inserts the filter into a TCP proxy filter chain, and reports whether the chain is one.
func (e *extraFilter) insertConnections(chain *listenerv3.FilterChain) (bool, error) {
	if !slices.ContainsFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool { return f.GetName() == tcpProxy }) {
		return false, nil
	}
	config, err := typedConfig(e.kind, e.content)
	if err != nil {
		return false, err
	}
	at, err := insertIndex(chain.GetFilters(), e.at(tcpProxy))
	if err != nil {
		return false, err
	}
	chain.Filters = slices.Insert(chain.GetFilters(), at, &listenerv3.Filter{Name: e.name, ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: config}})
	return true, nil
}

func (e *extraFilter) at(last string) extension.Insert {
	if e.where.Location == "" {
		return extension.Insert{Location: "BeforeFirstMatch", FilterName: last}
	}
	return e.where
}
