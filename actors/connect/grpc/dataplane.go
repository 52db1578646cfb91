package grpc

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// GetSupportedDataplaneFeatures lists what this server supports for proxies that run without a client agent.
func (s *services) GetSupportedDataplaneFeatures(ctx context.Context, _ *pbdataplane.GetSupportedDataplaneFeaturesRequest) (*pbdataplane.GetSupportedDataplaneFeaturesResponse, error) {
	if err := needsToken(s.access(ctx)); err != nil {
		return nil, err
	}
	const fips pbdataplane.DataplaneFeatures = 4 // newer clients know it
	reply := &pbdataplane.GetSupportedDataplaneFeaturesResponse{}
	for _, f := range []struct {
		name      pbdataplane.DataplaneFeatures
		supported bool
	}{
		{pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_WATCH_SERVERS, true},
		{pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_EDGE_CERTIFICATE_MANAGEMENT, true},
		{pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_ENVOY_BOOTSTRAP_CONFIGURATION, true},
		{fips, false},
	} {
		reply.SupportedDataplaneFeatures = append(reply.SupportedDataplaneFeatures, &pbdataplane.DataplaneFeatureSupport{FeatureName: f.name, Supported: f.supported})
	}
	return reply, nil
}

// Numbers of the fields that only some versions of proto-public have. A program that embeds the agent selects the version.
const (
	proxyIDField     = 6  // in the request; replaces service_id
	serviceKindField = 1  // in the response; for older clients
	nodeIDField      = 7  // in the response; for older clients
	identityField    = 10 // in the response; replaces service
)

// GetEnvoyBootstrapParams returns the parameters for a proxy's bootstrap configuration.
func (s *services) GetEnvoyBootstrapParams(ctx context.Context, req *pbdataplane.GetEnvoyBootstrapParamsRequest) (*pbdataplane.GetEnvoyBootstrapParamsResponse, error) {
	if err := noTenancy(req.GetNamespace(), req.GetPartition()); err != nil {
		return nil, err
	}
	args := &wire.ProxyRequest{
		Datacenter: s.cfg.Datacenter, NodeID: req.GetNodeId(), Node: req.GetNodeName(), ServiceID: req.GetServiceId(),
		QueryOptions: wire.QueryOptions{AllowStale: true},
	}
	if args.ServiceID == "" {
		args.ServiceID = stringField(req, proxyIDField)
	}
	var found wire.ProxyResponse
	if err := dispatch.Read(ctx, s.access(ctx), endpoint.Proxy, args, &found); err != nil {
		return nil, proxyError(err)
	}
	config, err := structOf(found.Service.Proxy.Config)
	if err != nil {
		return nil, status.Error(codes.Unknown, "cannot encode the proxy's Config: "+err.Error())
	}
	logs, err := accessLogs(&found.Service.Proxy.AccessLogs)
	if err != nil {
		return nil, status.Error(codes.Unknown, "invalid access log settings: "+err.Error())
	}
	reply := &pbdataplane.GetEnvoyBootstrapParamsResponse{
		Service: found.Service.Service, Namespace: identity.Default, Partition: identity.Default, Datacenter: s.cfg.Datacenter,
		Config: config, NodeName: found.Node.Node, AccessLogs: logs,
	}
	if found.Service.Kind == wire.ServiceKindConnectProxy {
		reply.Service = found.Service.Proxy.DestinationServiceName
	}
	setNumberedFields(reply, kinds[found.Service.Kind], found.Node.ID)
	return reply, nil
}

// setNumberedFields adds the fields that the compiled message type may lack.
func setNumberedFields(reply *pbdataplane.GetEnvoyBootstrapParamsResponse, kind pbdataplane.ServiceKind, nodeID string) {
	raw := protowire.AppendVarint(protowire.AppendTag(nil, serviceKindField, protowire.VarintType), uint64(kind))
	raw = protowire.AppendString(protowire.AppendTag(raw, nodeIDField, protowire.BytesType), nodeID)
	raw = protowire.AppendString(protowire.AppendTag(raw, identityField, protowire.BytesType), reply.GetService())
	reply.ProtoReflect().SetUnknown(raw)
}

var kinds = map[wire.ServiceKind]pbdataplane.ServiceKind{
	wire.ServiceKindTypical:            pbdataplane.ServiceKind_SERVICE_KIND_TYPICAL,
	wire.ServiceKindConnectProxy:       pbdataplane.ServiceKind_SERVICE_KIND_CONNECT_PROXY,
	wire.ServiceKindMeshGateway:        pbdataplane.ServiceKind_SERVICE_KIND_MESH_GATEWAY,
	wire.ServiceKindTerminatingGateway: pbdataplane.ServiceKind_SERVICE_KIND_TERMINATING_GATEWAY,
	wire.ServiceKindIngressGateway:     pbdataplane.ServiceKind_SERVICE_KIND_INGRESS_GATEWAY,
	wire.ServiceKindAPIGateway:         pbdataplane.ServiceKind_SERVICE_KIND_API_GATEWAY,
}

// proxyError returns the status for an error from endpoint.Proxy.
func proxyError(err error) error {
	for _, c := range []struct {
		err  error
		code codes.Code
	}{
		{endpoint.ErrNoNodeNamed, codes.InvalidArgument},
		{endpoint.ErrNodeNotFound, codes.NotFound},
		{endpoint.ErrServiceNotFound, codes.NotFound},
	} {
		if errors.Is(err, c.err) {
			return status.Error(c.code, c.err.Error())
		}
	}
	return err
}

// stringField returns a string field by its number, whether or not the compiled message type knows it.
func stringField(m proto.Message, field protowire.Number) string {
	raw, _ := proto.Marshal(m) // it was decoded, so it can be encoded
	for v, err := range wire.ProtoValues(raw) {
		if err == nil && v.Number == field && v.Kind == protowire.BytesType {
			return string(v.Bytes)
		}
	}
	return ""
}

// structOf converts settings to a protobuf Struct. It goes through JSON, because they may contain types from msgpack.
func structOf(settings map[string]any) (*structpb.Struct, error) {
	text, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	s := &structpb.Struct{}
	if len(settings) == 0 {
		return s, nil
	}
	return s, s.UnmarshalJSON(text)
}
