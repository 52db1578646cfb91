package grpc

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// reportsPerSecond is the rate of regular reports that an agent aims at, from all built-in proxies together.
	reportsPerSecond = 250
	// maxReportRate limits the reports per second that reach the telemetry actor. Further calls wait.
	maxReportRate = 10 * reportsPerSecond
)

// reportIntervals lists the intervals to choose from. They divide a minute, so that each minute holds the same number of reports.
var reportIntervals = []time.Duration{report.MinInterval, 4 * time.Second, 10 * time.Second, report.MaxInterval}

// reportInterval returns the report interval for an agent with this many built-in proxies.
func reportInterval(proxies int64) time.Duration {
	i, _ := slices.BinarySearch(reportIntervals, time.Duration(proxies)*time.Second/reportsPerSecond)
	return reportIntervals[min(i, len(reportIntervals)-1)]
}

// reportMethod is unary, because a second stream for each proxy would take more memory than the figures themselves.
var reportMethod = grpc.MethodDesc{
	MethodName: report.Method,
	Handler: func(srv any, ctx context.Context, receive func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		var message wrapperspb.BytesValue
		if err := receive(&message); err != nil {
			return nil, err
		}
		return intercept(ctx, nil, nil, func(ctx context.Context, _ any) (any, error) {
			return srv.(*services).recordTraffic(ctx, message.GetValue())
		})
	},
}

// recordTraffic forwards a built-in proxy's report to the telemetry actor, and returns the report interval. It decodes the samples
// only if the caller may write the service, and omits the linked services that the caller may not write.
func (s *services) recordTraffic(ctx context.Context, data []byte) (*durationpb.Duration, error) {
	c, access := callOf(ctx), s.access(ctx)
	request, err := report.DecodeRequest(data)
	if err != nil {
		return nil, invalidReport(c, err)
	}
	if err := access.May(acl.ServiceWrite(request.Service)); err != nil {
		return nil, err
	}
	if err := s.reportRate.Wait(ctx); err != nil {
		return nil, status.Error(codes.ResourceExhausted, "this agent receives too many traffic reports: try again")
	}
	if containers, _ := wire.Containers(request.Samples); containers > maxBuiltInContainers { // DecodeSamples reports invalid msgpack
		return nil, c.rejectMessage(status.Errorf(codes.InvalidArgument, "the traffic report has %d arrays and maps, the limit is %d", containers, maxBuiltInContainers))
	}
	if err := c.reserve(int64(len(request.Samples)) * msgpackByteCost); err != nil {
		return nil, err
	}
	samples, err := report.DecodeSamples(request.Samples)
	if err != nil {
		return nil, invalidReport(c, err)
	}
	samples = slices.DeleteFunc(samples, func(s telemetry.Sample) bool { return s.Linked != "" && access.May(acl.ServiceWrite(s.Linked)) != nil })
	s.cfg.Telemetry.Tell(&messages.RecordTraffic{Node: request.Node, ID: request.ID, Service: request.Service, Samples: samples})
	return durationpb.New(reportInterval(s.builtInProxies.Load())), nil
}

func invalidReport(c *call, err error) error {
	return c.rejectMessage(status.Errorf(codes.InvalidArgument, "the traffic report is invalid: %v", err))
}
