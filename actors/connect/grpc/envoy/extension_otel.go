package envoy

import (
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	otlpv1 "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// localCollector is the cluster name of an OpenTelemetry collector on the proxy's host.
const localCollector = "local_access_log"

// logToCollector adds an OpenTelemetry access log to the HTTP and TCP filters in the extension's direction.
func (x *extended) logToCollector(e *extension.OTelAccessLog) error {
	l := proxy.OTelLogOf(x.extension, e)
	cluster, err := x.targetOf(localCollector, l.Target, true)
	if err != nil {
		return err
	}
	config, err := otelConfig(l, cluster, e.Config.FilterStateObjectsToLog)
	if err != nil {
		return err
	}
	log := &accesslogv3.AccessLog{Name: "envoy.access_loggers.open_telemetry", ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: config}}
	return x.addFilter(false, nil, func(chain *listenerv3.FilterChain) (bool, error) {
		tcp := new(tcpv3.TcpProxy)
		if at := slices.IndexFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool { return f.GetTypedConfig().MessageIs(tcp) }); at >= 0 {
			err := chain.GetFilters()[at].GetTypedConfig().UnmarshalTo(tcp)
			tcp.AccessLog = append(tcp.AccessLog, log)
			chain.Filters[at] = networkFilter(chain.GetFilters()[at].GetName(), tcp)
			return true, err
		}
		return editRequests(chain, func(m *httpv3.HttpConnectionManager) error {
			m.AccessLog = append(m.AccessLog, log)
			return nil
		})
	})
}

// The numbers of the fields of OpenTelemetryAccessLogConfig that have OpenTelemetry's types, which envoytype cannot build from JSON.
const otelBody, otelAttributes, otelResourceAttributes protowire.Number = 2, 3, 4

func otelConfig(l *proxy.OTelLog, cluster string, filterState []string) (*anypb.Any, error) {
	config, err := typedConfig("access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig", fields{"common_config": fields{
		"log_name": l.Name, "grpc_service": grpcService(l.AuthzGRPC, cluster), "transport_api_version": "V3",
		"buffer_flush_interval": seconds(l.FlushInterval), "buffer_size_bytes": l.BufferBytes, "filter_state_objects_to_log": filterState,
		"grpc_stream_retry_policy": fields{"num_retries": l.Retries, "retry_back_off": fields{"base_interval": seconds(l.BaseBackoff), "max_interval": seconds(l.MaxBackoff)}},
	}})
	add := func(field protowire.Number, m proto.Message) {
		var value []byte
		if err == nil {
			value, err = proto.Marshal(m)
			config.Value = protowire.AppendBytes(protowire.AppendTag(config.Value, field, protowire.BytesType), value)
		}
	}
	if l.Body != "" {
		add(otelBody, proxy.OTelString(l.Body))
	}
	add(otelAttributes, &otlpv1.KeyValueList{Values: proxy.OTelAttributes(l.Attributes)})
	add(otelResourceAttributes, &otlpv1.KeyValueList{Values: proxy.OTelAttributes(l.Resource)})
	return config, err
}
