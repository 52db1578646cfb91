package dataplane

import (
	"context"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

const (
	minBackoff, maxBackoff = 250 * time.Millisecond, 10 * time.Second
	tokenKey               = "x-consul-token" // the metadata key for the ACL token
)

// Agent watches config snapshots at a Consul agent, and reports traffic to it.
type Agent struct {
	Logger *zap.Logger
	Conn   *grpc.ClientConn
	Token  func() string // returns the current ACL token; called for each new stream
}

// WatchSnapshots implements Config.WatchSnapshots. It reconnects with backoff.
func (a *Agent) WatchSnapshots(ctx context.Context, wanted proxy.WatchRequest, deliver func(*proxy.Snapshot)) {
	go func() {
		problem := ""
		var last *proxy.Snapshot
		for failures := 1; ctx.Err() == nil; failures++ {
			err := a.stream(ctx, wanted, func(snap *proxy.Snapshot) {
				if problem != "" {
					a.Logger.Info("receiving the proxy's configuration from the agent", zap.String("proxy", wanted.ID))
				}
				failures, problem, last = 0, "", snap.WithLastKnown(last)
				deliver(last)
			})
			if text := watchProblem(err); ctx.Err() == nil && text != problem {
				problem = text
				a.Logger.Warn("cannot get the proxy's configuration from the agent; keeping the previous one and retrying",
					zap.String("proxy", wanted.ID), zap.String("reason", text))
			}
			wallclock.Pause(ctx, backoff.Random(failures, minBackoff, maxBackoff))
		}
	}()
}

// watchProblem describes why a stream has ended.
func watchProblem(err error) string {
	problem := status.Convert(err)
	if problem.Code() != codes.Unimplemented {
		return problem.Message()
	}
	return "the agent does not support the built-in proxy, probably because it runs HashiCorp Consul; " +
		"replace the agent with this release, or run Envoy with `consul connect envoy` (" + problem.Message() + ")"
}

// stream delivers snapshots until the stream ends.
func (a *Agent) stream(ctx context.Context, wanted proxy.WatchRequest, deliver func(*proxy.Snapshot)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if token := a.Token(); token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, tokenKey, token)
	}
	stream, err := a.Conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/"+proxy.ServiceName+"/"+proxy.WatchMethod)
	if err != nil {
		return err
	}
	request, err := proxy.Encode(&wanted)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(wrapperspb.Bytes(request)); err != nil {
		return stream.RecvMsg(new(wrapperspb.BytesValue)) // returns the actual error
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	for {
		var reply wrapperspb.BytesValue
		if err := stream.RecvMsg(&reply); err != nil {
			return err
		}
		snap := new(proxy.Snapshot)
		if err := proxy.Decode(reply.GetValue(), snap); err != nil {
			return err
		}
		deliver(snap)
	}
}
