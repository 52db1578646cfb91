package envoy

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// localApp is the cluster name of the local service instance.
const localApp = "local_app"

// clusterName returns a target's cluster name, which also appears in Envoy's metrics. hash is the chain's customization hash.
func clusterName(hash, target string) string {
	if hash != "" {
		return hash + "~" + target
	}
	return target
}

const failoverPrefix = "failover-target~"

// failoverName returns the name of an aggregate cluster's member. Member 0 is the primary target.
func failoverName(member int, aggregate string) string {
	return failoverPrefix + strconv.Itoa(member) + "~" + aggregate
}

// AggregateOf returns the aggregate cluster that a cluster is a member of, if any.
func AggregateOf(cluster string) (aggregate string, ok bool) {
	if rest, isMember := strings.CutPrefix(cluster, failoverPrefix); isMember {
		_, aggregate, ok = strings.Cut(rest, "~")
	}
	return aggregate, ok
}

// passthroughName returns the cluster name for instances that are dialed directly.
func passthroughName(to *proxy.Direct) string { return "passthrough~" + to.SNI }

// queryName returns a prepared query's cluster name.
func queryName(snap *proxy.Snapshot, u *proxy.Upstream) string {
	return identity.QuerySNI(u.Settings.DestinationName, cmp.Or(u.Settings.Datacenter, snap.Datacenter), snap.Roots.TrustDomain)
}

// spiffeID returns a service's SPIFFE ID.
func spiffeID(trustDomain, datacenter, service string) string {
	return identity.Local(service).ID(trustDomain, datacenter).String()
}

// listenerName returns a listener's name. It includes the address, because Envoy cannot move a listener. As in Consul, an IPv6
// address has no brackets, so a proxy that migrates from Consul keeps its listeners and connections.
func listenerName(id, address string, port int) string {
	return id + ":" + address + ":" + strconv.Itoa(port)
}

// tcpAddress returns an address in Envoy's form.
func tcpAddress(address string, port int) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: address, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(port)},
	}}}
}

// unixAddress returns the address of a unix socket in Envoy's form.
func unixAddress(path string, mode uint32) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: path, Mode: mode}}}
}

// maxSocketPath is the length of the longest Unix socket path on Linux.
const maxSocketPath = 107

// checkAddress returns an error for an address that Envoy would NACK in a listener or a static cluster. Registrations may contain one,
// because the built-in proxy also accepts host names.
func checkAddress(a *corev3.Address) error {
	if path := a.GetPipe().GetPath(); len(path) > maxSocketPath || strings.ContainsRune(path, 0) {
		return fmt.Errorf("%.100q is not a valid socket path of at most %d bytes", path, maxSocketPath)
	}
	if s := a.GetSocketAddress(); s != nil && s.GetResolverName() == "" {
		if _, err := netip.ParseAddr(s.GetAddress()); err != nil || s.GetPortValue() > math.MaxUint16 {
			return fmt.Errorf("Envoy needs an IP address and a valid port, not %.100q and %d", s.GetAddress(), s.GetPortValue())
		}
	}
	return nil
}

// typed packs a message into an Any.
func typed(m proto.Message) *anypb.Any {
	packed, err := pack(m)
	if err != nil {
		panic("envoy: cannot encode a message: " + err.Error()) // only invalid UTF-8 could fail, and pack replaces that
	}
	return packed
}

// fields holds the fields of a message whose type is not compiled in, named as in Envoy's documentation.
type fields = envoytype.Fields

// typedConfig builds a message of a type in envoy.extensions, such as filters.http.lua.v3.Lua.
func typedConfig(name string, content fields) (*anypb.Any, error) {
	return envoytype.Build("envoy.extensions."+name, content)
}

// ads returns the config source for the existing ADS stream.
func ads() *corev3.ConfigSource {
	return &corev3.ConfigSource{ResourceApiVersion: corev3.ApiVersion_V3, ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}}}
}
