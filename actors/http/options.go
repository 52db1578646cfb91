package http

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// options reads the parameters and headers that are the same for all reads:
// https://developer.hashicorp.com/consul/api-docs/features/consistency,
// https://developer.hashicorp.com/consul/api-docs/features/blocking,
// https://developer.hashicorp.com/consul/api-docs/features/filtering.
func (r *request) options(o *wire.QueryOptions) error {
	o.Filter = r.param("filter")
	if err := r.consistencyParams(o); err != nil {
		return err
	}
	if err := r.cacheControl(o); err != nil {
		return err
	}
	return r.blockingParams(o)
}

// consistencyParams reads the consistency mode. Without one, reads of the catalog and of health
// are stale if discovery_max_stale is set.
func (r *request) consistencyParams(o *wire.QueryOptions) error {
	o.AllowStale = r.flag("stale")
	o.RequireConsistent = r.flag("consistent")
	o.UseCache = r.flag("cached")
	if text := r.param("max_stale"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil {
			return newError(http.StatusBadRequest, fmt.Sprintf("Invalid max_stale value %q", text))
		}
		o.MaxStaleDuration = d
		o.AllowStale = o.AllowStale || d > 0
	}
	unspecified := !o.AllowStale && !o.RequireConsistent && !o.UseCache && !r.flag("leader")
	if maxStale := r.api.cfg.DiscoveryMaxStale; unspecified && maxStale > 0 && isDiscovery(r.URL.Path) {
		o.AllowStale, o.MaxStaleDuration = true, maxStale
	}
	switch {
	case o.AllowStale && o.RequireConsistent:
		return newError(http.StatusBadRequest, "Cannot specify ?stale with ?consistent, conflicting semantics.")
	case o.UseCache && o.RequireConsistent:
		return newError(http.StatusBadRequest, "Cannot specify ?cached with ?consistent, conflicting semantics.")
	}
	return nil
}

func isDiscovery(path string) bool {
	return strings.HasPrefix(path, "/v1/catalog") || strings.HasPrefix(path, "/v1/health")
}

// cacheControl reads the Cache-Control directives of RFC 9111 and RFC 5861 that Consul supports.
func (r *request) cacheControl(o *wire.QueryOptions) error {
	for directive := range strings.SplitSeq(strings.ToLower(r.header("Cache-Control")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		var into *time.Duration
		switch name {
		case "must-revalidate":
			o.MustRevalidate = true
			continue
		case "max-age":
			into = &o.MaxAge
		case "stale-if-error":
			into = &o.StaleIfError
		default:
			continue
		}
		seconds, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return newError(http.StatusBadRequest, "Invalid Cache-Control header.")
		}
		*into = time.Duration(seconds) * time.Second
		if name == "max-age" && seconds == 0 {
			o.MustRevalidate = true // a MaxAge of 0 would mean that there is no max-age
		}
	}
	return nil
}

// blockingParams reads the parameters of a blocking query.
func (r *request) blockingParams(o *wire.QueryOptions) error {
	if text := r.param("wait"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil {
			return newError(http.StatusBadRequest, "Invalid wait time")
		}
		o.MaxQueryTime = max(d, 0) // 0 means the default
	}
	if text := r.param("index"); text != "" {
		index, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return newError(http.StatusBadRequest, "Invalid index")
		}
		o.MinQueryIndex = index
	}
	return nil
}

// datacenter returns the datacenter that the request is for. The default is that of this agent.
func (r *request) datacenter() string {
	for _, name := range []string{"datacenter", "dc"} {
		if dc := r.param(name); dc != "" {
			return strings.ToLower(dc)
		}
	}
	return r.api.cfg.Facts.Datacenter
}

// source returns the node that ?near names and the address of the client. Endpoints sort by the
// distance from there.
func (r *request) source() wire.QuerySource {
	s := wire.QuerySource{Datacenter: r.datacenter(), Node: r.param("near"), Ip: r.clientIP()}
	if s.Node == "_agent" {
		s.Node = r.api.cfg.Facts.NodeName
	}
	return s
}

// clientIP returns the address of the client. Behind proxies, that is the first address of
// X-Forwarded-For.
func (r *request) clientIP() string {
	if first, _, _ := strings.Cut(r.header("X-Forwarded-For"), ","); first != "" {
		if ip, err := netip.ParseAddr(strings.TrimSpace(first)); err == nil {
			return ip.String()
		}
	}
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		return host
	}
	return ""
}

// nodeMeta returns the metadata that the nodes of the answer must have.
func (r *request) nodeMeta() map[string]string {
	pairs := r.query["node-meta"]
	if len(pairs) == 0 {
		return nil
	}
	meta := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, ":")
		meta[key] = value
	}
	return meta
}

// decodeRegistration is decode for registrations. It accepts unknown fields and logs them, because
// a client may be newer than this agent. But it returns an error for an evident mistake, or if the body names a namespace or a
// partition, as Consul's community edition does. Objects of two tenants with the same name would
// otherwise overwrite each other.
func (r *request) decodeRegistration(into any) error {
	if err := r.unmarshal("Request decode failed", into); err != nil {
		return err
	}
	unknown := unknownfield.Find(r.body, reflect.TypeOf(into))
	if args, ok := into.(*wire.RegisterRequest); ok && slices.ContainsFunc(unknown, (*unknownfield.Field).IsCatalogCheckID) && adoptCheckIDs(r.body, args) {
		unknown = slices.DeleteFunc(unknown, (*unknownfield.Field).IsCatalogCheckID)
	}
	if err := rejectMistakes("Request decode failed", unknown); err != nil {
		return err
	}
	r.warnOfRegistration(into, unknown)
	return nil
}

// checkTenancy returns an error if the request names a foreign namespace or partition, or any that the rule
// refuses. The texts are those of Consul's community edition.
func (r *request) checkTenancy(rule tenancyRule) error {
	for _, n := range []struct {
		applies               bool
		header, param, plural string
	}{
		{rule == refuseTenancy, "X-Consul-Namespace", "ns", "Namespaces"},
		{rule != ignoreTenancy, "X-Consul-Partition", "partition", "Partitions"},
	} {
		rejected := func(name string) bool { return n.applies && name != "" || !identity.IncludesDefault(name) }
		switch {
		case slices.ContainsFunc(r.Header[n.header], rejected):
			return newError(http.StatusBadRequest, fmt.Sprintf("Invalid header: %q - %s are a Consul Enterprise feature", n.header, n.plural))
		case slices.ContainsFunc(r.query[n.param], rejected):
			return newError(http.StatusBadRequest, fmt.Sprintf("Invalid query parameter: %q - %s are a Consul Enterprise feature", n.param, n.plural))
		}
	}
	return nil
}
