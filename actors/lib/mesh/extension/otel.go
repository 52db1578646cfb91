package extension

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
)

// OTelAccessLog sends an access log to an OpenTelemetry collector, over gRPC.
type OTelAccessLog struct {
	ProxyType    string
	ListenerType string // inbound, the default, or outbound
	Config       OTelConfig
}

// OTelConfig configures the collector and the log records. Body and the values of Attributes may contain Envoy's variables.
type OTelConfig struct {
	LogName                 string
	GrpcService             *AuthzGRPC
	BufferFlushInterval     string
	BufferSizeBytes         uint32
	FilterStateObjectsToLog []string
	RetryPolicy             *struct {
		RetryBackOff struct{ BaseInterval, MaxInterval string }
		NumRetries   *uint32
	}
	Body                           any
	Attributes, ResourceAttributes map[string]any
}

func (e *OTelAccessLog) check() []string {
	found := slices.Concat(proxyType(e.ProxyType), listenerType(e.ListenerType))
	c := &e.Config
	if c.GrpcService == nil || c.GrpcService.Target == nil {
		return append(found, "Config.GrpcService.Target must be set")
	}
	found = append(found, c.GrpcService.Target.check()...)
	durations := map[string]string{"BufferFlushInterval": c.BufferFlushInterval}
	if p := c.RetryPolicy; p != nil {
		durations["BaseInterval"], durations["MaxInterval"] = p.RetryBackOff.BaseInterval, p.RetryBackOff.MaxInterval
	}
	for _, field := range slices.Sorted(maps.Keys(durations)) {
		d, wrong := duration(field, durations[field])
		if found = append(found, wrong...); wrong == nil && durations[field] != "" && d <= 0 {
			found = append(found, field+" must be positive")
		}
	}
	if _, err := headervalue.Parse(fmt.Sprint(c.Body)); err != nil {
		found = append(found, fmt.Sprintf("Body: %v", err))
	}
	for _, key := range slices.Sorted(maps.Keys(c.Attributes)) {
		if _, err := headervalue.Parse(fmt.Sprint(c.Attributes[key])); err != nil {
			found = append(found, fmt.Sprintf("Attributes[%q]: %v", key, err))
		}
	}
	return found
}

// checkVariables checks the arguments of the variables. It applies only to writes; see headervalue.Check.
func (e *OTelAccessLog) checkVariables() error {
	err := headervalue.Check(fmt.Sprint(e.Config.Body))
	for _, key := range slices.Sorted(maps.Keys(e.Config.Attributes)) {
		err = cmp.Or(err, headervalue.Check(fmt.Sprint(e.Config.Attributes[key])))
	}
	return err
}
