package supervisor

import (
	"bytes"
	"context"
	"io"
	nethttp "net/http"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// Rehearsal restores a verified snapshot archive in memory, with the checks of a real restore, and returns an HTTP API for reading
// the result. It starts no actor and opens no socket or file, so nothing can change the state, reach it, or use its credentials.
func Rehearsal(ctx context.Context, archived []byte) (nethttp.Handler, error) {
	open := func() io.Reader { state, _ := archive.State(bytes.NewReader(archived)); return state } // it is verified
	const datacenter = "rehearsal"                                                                  // requests name none, and the records have their own
	fsm := catalog.NewFSM()
	restore, _, err := fsm.CheckSnapshot(open())
	if err == nil {
		_, err = restore(open())
	}
	if err != nil {
		return nil, err
	}
	status := new(messages.Published[messages.RaftStatus])
	alone := func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true }
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LocalReadIndex: alone})
	invoker := dispatch.New(dispatch.Config{
		Datacenter: datacenter, View: fsm.View, Status: status, ACL: endpoint.ACLSettings{Enabled: true}, Features: operations.WithoutActors(),
		QueryConfig: messages.QueryConfig{Hold: time.Nanosecond}, // a missing CA will not appear later
	})
	return http.Handler(ctx, http.Config{
		Logger: zap.NewNop(), Invoker: invoker, UnprintablePaths: true,
		Facts: http.Facts{Datacenter: datacenter, Server: true, Connect: true}, Defaults: defaults.New(defaults.Settings{ACLs: true}),
	}), nil
}
