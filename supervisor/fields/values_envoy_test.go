package fields

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// validator passes xDS resources to `envoy --mode validate`, which builds them as a running Envoy does, but opens no socket. One run
// takes the resources of many configurations, as the static resources of a bootstrap.
type validator struct {
	t    *testing.T
	dir  string
	runs int
}

func newValidator(t *testing.T) *validator {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make values")
	}
	return &validator{t: t, dir: t.TempDir()}
}

const emptyBootstrap = `{"@type": "type.googleapis.com/envoy.config.bootstrap.v3.Bootstrap", "node": {"id": "test", "cluster": "test"},
	"layered_runtime": {"layers": [{"name": "base", "static_layer": {"re2.max_program_size.error_level": 1048576}}]},
	"stats_config": {"stats_matcher": {"reject_all": true}},
	"dynamic_resources": {"ads_config": {"api_type": "DELTA_GRPC", "transport_api_version": "V3", "grpc_services": [{"envoy_grpc": {"cluster_name": "local_agent"}}]}},
	"static_resources": {"clusters": [{"name": "local_agent"}]}}`

var envoyError = regexp.MustCompile(`(?s)error initializing configuration '[^']*': (.*)`)

// rejection returns Envoy's error for some resources, or "".
func (v *validator) rejection(resources ...*envoy.Resource) string {
	b, path := new(bootstrapv3.Bootstrap), filepath.Join(v.dir, "bootstrap.pb")
	v.must(envoytype.Read(emptyBootstrap, b))
	for i, r := range resources {
		v.add(b.GetStaticResources(), i, r)
	}
	content, err := proto.Marshal(b)
	v.must(err)
	v.must(os.WriteFile(path, content, 0o600))
	cmd := exec.CommandContext(v.t.Context(), *agenttest.Envoy, "--mode", "validate", "--config-path", path, "--log-level", "critical")
	cmd.Dir, v.runs = v.dir, v.runs+1
	out, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	if found := envoyError.FindSubmatch(out); found != nil {
		return string(bytes.TrimSpace(found[1]))
	}
	return fmt.Sprintf("%v: %s", err, out)
}

// eachRejected bisects the resources, because Envoy stops at the first error. It omits a resource once skip returns true for it.
func (v *validator) eachRejected(resources []*envoy.Resource, skip func(*envoy.Resource) bool, report func(r *envoy.Resource, reason string)) {
	const batchSize = 400
	resources = slices.DeleteFunc(slices.Clone(resources), skip)
	if len(resources) == 0 {
		return
	}
	if len(resources) <= batchSize {
		reason := v.rejection(resources...)
		if reason == "" {
			return
		}
		if len(resources) == 1 {
			report(resources[0], reason)
			return
		}
	}
	v.eachRejected(resources[:len(resources)/2], skip, report)
	v.eachRejected(resources[len(resources)/2:], skip, report)
}

// add gives a resource a unique name and address. Endpoints become a static cluster, and routes become a listener.
func (v *validator) add(to *bootstrapv3.Bootstrap_StaticResources, i int, r *envoy.Resource) {
	m, err := r.Body.UnmarshalNew()
	v.must(err)
	prefix := fmt.Sprint(i, "~")
	switch m := m.(type) {
	case *clusterv3.Cluster:
		m.Name = prefix + m.GetName()
		if m.GetType() != clusterv3.Cluster_EDS { // validation crashes if a cluster starts immediately and subscribes to secrets
			edit(v, m.GetTransportSocket().GetTypedConfig(), func(c *tlsv3.UpstreamTlsContext) { c.CommonTlsContext = nil })
		}
		to.Clusters = append(to.Clusters, m)
	case *endpointv3.ClusterLoadAssignment:
		to.Clusters = append(to.Clusters, &clusterv3.Cluster{Name: prefix, LoadAssignment: m})
	case *listenerv3.Listener:
		m.Name = prefix + m.GetName()
		relocate(m.GetAddress(), i)
		for _, extra := range m.GetAdditionalAddresses() {
			relocate(extra.GetAddress(), i)
		}
		for _, chain := range m.GetFilterChains() {
			for _, f := range chain.GetFilters() {
				edit(v, f.GetTypedConfig(), func(manager *httpv3.HttpConnectionManager) {
					if routes := manager.GetRouteConfig(); routes != nil {
						routes.ValidateClusters = wrapperspb.Bool(false)
					}
				})
			}
		}
		to.Listeners = append(to.Listeners, m)
	case *routev3.RouteConfiguration:
		m.ValidateClusters = wrapperspb.Bool(false) // see missingCluster
		manager, err := anypb.New(&httpv3.HttpConnectionManager{StatPrefix: "test", RouteSpecifier: &httpv3.HttpConnectionManager_RouteConfig{RouteConfig: m}})
		v.must(err)
		to.Listeners = append(to.Listeners, &listenerv3.Listener{
			Name: prefix, Address: &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: prefix}}},
			FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{{Name: "http", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: manager}}}}},
		})
	}
}

// edit changes a packed message, if it has the type M.
func edit[M proto.Message](v *validator, packed *anypb.Any, change func(M)) {
	var zero M
	if m := zero.ProtoReflect().New().Interface().(M); packed.MessageIs(m) {
		v.must(packed.UnmarshalTo(m))
		change(m)
		v.must(packed.MarshalFrom(m))
	}
}

// relocate makes a listener's address unique. An invalid address stays invalid.
func relocate(a *corev3.Address, i int) {
	if pipe := a.GetPipe(); pipe != nil && len(pipe.GetPath()) < 100 {
		pipe.Path += fmt.Sprint("~", i)
	}
	socket := a.GetSocketAddress()
	if ip, err := netip.ParseAddr(socket.GetAddress()); err == nil && ip.Zone() == "" && socket.GetPortValue() <= math.MaxUint16 {
		socket.PortSpecifier = &corev3.SocketAddress_PortValue{PortValue: uint32(i + 1)}
	}
}

// missingCluster returns the error that a running Envoy has for routes to a cluster that it lacks, or "".
func (v *validator) missingCluster(r *envoy.Resource, clusters map[string]*envoy.Resource) string {
	config := new(routev3.RouteConfiguration)
	v.must(r.Body.UnmarshalTo(config))
	var names []string
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			names = append(names, route.GetRoute().GetCluster())
			for _, split := range route.GetRoute().GetWeightedClusters().GetClusters() {
				names = append(names, split.GetName())
			}
		}
	}
	for _, name := range names {
		if name != "" && clusters[name] == nil {
			return "route: unknown cluster " + strings.ToValidUTF8(name, "")
		}
	}
	return ""
}

func (v *validator) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}
