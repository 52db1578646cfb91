package snapshot

import (
	"context"
	"fmt"
	"net/http"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// undoRecorder records where the leader has saved the replaced state. The official client drops a restore's response headers.
type undoRecorder struct {
	next http.RoundTripper
	wire.SnapshotUndo
}

// RoundTrip implements http.RoundTripper.
func (u *undoRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := u.next.RoundTrip(r)
	if err == nil && r.Method == http.MethodPut {
		u.Server, u.File = resp.Header.Get(wire.SnapshotUndoServerHeader), resp.Header.Get(wire.SnapshotUndoFileHeader)
	}
	return resp, err
}

// advice explains how to undo the restore.
func (u *undoRecorder) advice(ctx context.Context, agent *api.Client) string {
	text := fmt.Sprintf("The previous state is saved on the server %s. To undo the restore, run there, as the agent's user:\n  consul snapshot restore %s",
		cli.Printable(u.Server), cli.Printable(u.File))
	ctx, cancel := context.WithTimeout(ctx, cli.CleanupTimeout)
	defer cancel()
	if _, _, err := agent.ACL().PolicyList(new(api.QueryOptions).WithContext(ctx)); wire.Matches(err, wire.ErrACLNotFound) {
		text += "\nYour token is not in the restored state. Use a management token from the snapshot; `consul snapshot decode` shows their secrets"
	}
	return text
}
