package cli

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

const (
	// peerSetChanging is in the error of a server that is still applying a change of the peer set.
	peerSetChanging = "cannot take snapshot now"

	snapshotAttempts, snapshotInterval = 20, 250 * time.Millisecond
)

// RequestSnapshot starts the download of an archive. It waits for a change of the peer set to finish.
func RequestSnapshot(ctx context.Context, agent *api.Client, stale bool) (io.ReadCloser, *api.QueryMeta, error) {
	options := &api.QueryOptions{AllowStale: stale}
	for attempt := 1; ; attempt++ {
		saved, meta, err := agent.Snapshot().Save(options.WithContext(ctx))
		if err == nil || attempt == snapshotAttempts || !strings.Contains(err.Error(), peerSetChanging) {
			return saved, meta, err
		}
		wallclock.Pause(ctx, snapshotInterval)
	}
}
