package backup

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/messages/archive"
)

// originFunc identifies the cluster whose archives count.
type originFunc func(context.Context) (archive.Origin, error)

// source requests snapshots, and records which cluster they come from. It reads that from the archives, because the snapshot agent's
// token needs no permission to read the members or the peer set.
type source struct {
	agent  *api.Client
	latest atomic.Pointer[archive.Origin] // also read by the service's goroutine
}

func (s *source) request(ctx context.Context, stale bool) (*snapshot.Incoming, error) {
	in, err := snapshot.Request(ctx, s.agent, stale)
	if err == nil {
		s.latest.Store(new(in.Origin))
	}
	return in, err
}

// knownOrigin is an originFunc that sends no request. Before the first download, no archive counts.
func (s *source) knownOrigin(context.Context) (archive.Origin, error) {
	if origin := s.latest.Load(); origin != nil {
		return *origin, nil
	}
	return nil, nil
}

// origin is an originFunc that reads the beginning of a snapshot if none has been downloaded yet.
func (s *source) origin(ctx context.Context) (archive.Origin, error) {
	if origin := s.latest.Load(); origin != nil {
		return *origin, nil
	}
	in, err := s.request(ctx, true) // any server will do, also without a leader
	if err != nil {
		return nil, err
	}
	return in.Origin, in.Close()
}
