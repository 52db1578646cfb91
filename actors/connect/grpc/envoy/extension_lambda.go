package envoy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// callLambdas routes requests for upstreams that are AWS Lambda functions. If the upstream is behind a terminating gateway, the
// gateway invokes it instead.
func (c *draft) callLambdas(b *Builder) {
	for _, u := range c.Upstreams {
		if c.Service.Kind == wire.ServiceKindConnectProxy && u.Chain != nil && len(u.Chain.EnvoyExtensions) > 0 && !throughGateway(u) {
			c.callLambda(b, u.Chain.ServiceName, u.Chain.EnvoyExtensions, func(cluster string) bool { return isOwnCluster(u, cluster) })
		}
	}
	for _, in := range c.Inbound {
		if in.Behind != nil && in.Behind.Settings != nil {
			c.callLambda(b, in.Service, in.Behind.Settings.EnvoyExtensions, nil)
		}
	}
}

// isOwnCluster reports whether a cluster leads to the upstream's own service. Other services' clusters are shared with their callers.
func isOwnCluster(u *proxy.Upstream, cluster string) bool {
	for _, t := range u.Chain.Targets {
		if t.Peer == "" && t.Service == u.Chain.ServiceName && (cluster == t.Name || strings.HasSuffix(cluster, "~"+t.Name)) {
			return true
		}
	}
	return false
}

// throughGateway reports whether an upstream is reached through a terminating gateway.
func throughGateway(u *proxy.Upstream) bool {
	for _, t := range u.Targets {
		if t.Instances != nil && slices.ContainsFunc(t.Instances.Nodes, func(n wire.CheckServiceNode) bool { return n.Service.Kind == wire.ServiceKindTerminatingGateway }) {
			return true
		}
	}
	return false
}

func (c *draft) callLambda(b *Builder, service string, extensions []api.EnvoyExtension, isTarget func(cluster string) bool) {
	for _, e := range extensions {
		if e.Name != api.BuiltinAWSLambdaExtension {
			continue
		}
		read := c.ReadExtension((*wire.EnvoyExtension)(&e), b.EnvoyVersion)
		if read == nil {
			continue
		}
		c.warn("the extension "+e.Name, c.apply(read, func(x *extended) error {
			lambda, ok := read.Args.(*extension.Lambda)
			if !ok {
				return fmt.Errorf("unexpected extension arguments of type %T", read.Args)
			}
			return x.callLambda(service, lambda, isTarget)
		}))
	}
}

// callLambda routes a service's requests to a Lambda function. Envoy signs them with its host's AWS credentials. isTarget is nil
// at a gateway, whose filter chains name the clusters.
func (x *extended) callLambda(service string, e *extension.Lambda, isTarget func(cluster string) bool) error {
	region, err := e.Region()
	if err != nil {
		return err
	}
	mode := cmp.Or(strings.ToUpper(e.InvocationMode), "SYNCHRONOUS")
	filter := &extraFilter{
		name: "envoy.filters.http.aws_lambda", kind: "filters.http.aws_lambda.v3.Config",
		content: fields{"arn": e.ARN, "payload_passthrough": e.PayloadPassthrough, "invocation_mode": mode},
	}
	prefix := "upstream." + identity.Local(strings.ReplaceAll(service, ":", "_")).Qualified() + "."
	called := false
	serverNames := map[string]string{} // by cluster
	err = x.editChains(func(chain *listenerv3.FilterChain) (bool, error) {
		ours := false
		if _, err := editRequests(chain, func(m *httpv3.HttpConnectionManager) error {
			if ours = strings.HasPrefix(m.GetStatPrefix(), prefix); ours {
				m.StripPortMode = &httpv3.HttpConnectionManager_StripAnyHostPort{StripAnyHostPort: true}
			}
			return nil
		}); err != nil || !ours {
			return false, err
		}
		called = true
		for _, sni := range chain.GetFilterChainMatch().GetServerNames() {
			serverNames[linkedName(service, sni)] = sni
		}
		return filter.insertRequests(chain)
	})
	if err != nil {
		return err
	}
	if !called {
		return fmt.Errorf("the service %s must use the protocol http, http2 or grpc", service)
	}
	if isTarget == nil {
		isTarget = func(cluster string) bool { return serverNames[cluster] != "" }
	}
	for name := range x.of[Cluster] {
		if !isTarget(name) {
			continue
		}
		cluster, err := x.lambdaCluster(clusterID{name, serverNames[name]}, region)
		if err != nil {
			return err
		}
		x.of[Cluster][name] = cluster
		delete(x.of[Endpoint], name)
	}
	return x.keepHost(isTarget)
}

// keepHost removes the Host rewrites from the routes to a Lambda function, because that header is part of the signature.
func (x *extended) keepHost(isTarget func(cluster string) bool) error {
	return edit(x, Route, func(name string, r *routev3.RouteConfiguration) (bool, error) {
		if !isTarget(name) {
			return false, nil
		}
		for _, host := range r.GetVirtualHosts() {
			for _, route := range host.GetRoutes() {
				if to := route.GetRoute(); to != nil {
					to.HostRewriteSpecifier = nil
				}
			}
		}
		return true, nil
	})
}

// lambdaCluster returns a cluster for a region's Lambda endpoint.
func (c *draft) lambdaCluster(id clusterID, region string) (*Resource, error) {
	host := "lambda." + region + ".amazonaws.com"
	context, err := c.verifyingTLS(host, &api.JWKSTLSCertificate{})
	if err != nil {
		return nil, err
	}
	if id.stat == id.name {
		id.stat = ""
	}
	cluster, err := envoytype.Build("envoy.config.cluster.v3.Cluster", fields{
		"name": id.name, "alt_stat_name": id.stat, "type": "LOGICAL_DNS", "connect_timeout": "5s",
		"metadata": fields{"filter_metadata": fields{"com.amazonaws.lambda": fields{"egress_gateway": true}}},
		"load_assignment": fields{"cluster_name": id.name, "endpoints": []fields{{"lb_endpoints": []fields{{
			"endpoint": fields{"address": fields{"socket_address": fields{"address": host, "port_value": 443}}},
		}}}}},
		"transport_socket": fields{"name": "tls", "typed_config": context},
	})
	if err != nil {
		return nil, err
	}
	return resource(cluster), nil
}
