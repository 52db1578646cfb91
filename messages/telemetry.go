package messages

import (
	"github.com/actor-consul/consul/messages/telemetry"
)

// RecordTraffic carries the traffic that a connected proxy has measured since its previous report. The sender has authorized the
// proxy for its service. A report without samples shows that the proxy is measuring.
//
//	From:  grpc
//	Reply: none
type RecordTraffic struct {
	ToTelemetry
	Node, ID string // the proxy's registration
	Service  string // the service that the proxy represents, or the gateway's name
	Samples  []telemetry.Sample
}
