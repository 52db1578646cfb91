package dispatch_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	hraft "github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAwaitedRestoreNeedsEnrolledServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, fsm := actortest.System(t), catalog.NewFSM()
		raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*messages.RestoreSnapshot); ok {
				msg.Answer(messages.SnapshotRestored{})
			}
			return true
		})
		var status messages.Published[messages.RaftStatus]
		status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, Peers: func() []messages.RaftServer {
			return []messages.RaftServer{{ID: "id", Address: "192.0.2.1:8300"}}
		}, LocalReadIndex: func() (index messages.ReadIndex, ok bool) { return index, true }})
		inv := dispatch.New(dispatch.Config{Datacenter: "dc1", Secure: true, Status: &status, View: fsm.View, Raft: raft.Address[messages.Raft](sys)})
		write := func(change *wire.SystemMetadataRequest) {
			entry, _ := wire.Encode(wire.SystemMetadataRequestType, change)
			fsm.Apply(&hraft.Log{Index: fsm.View().LastIndex() + 1, Data: entry})
		}
		expect := func(when, want string) {
			_, err := inv.As(anonymous).Snapshot(t.Context(), &wire.SnapshotRequest{Op: wire.SnapshotRestore}, nil)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v, want %s", when, err, want)
			}
		}
		expect("in a running cluster", "<nil>")
		write(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: state.MetadataAwaitRestore, Value: "true"}})
		expect("without the server", "192.0.2.1:8300 has not enrolled")
		time.AfterFunc(time.Second, func() { write(enroll.Nodes.Put("s1", &enroll.Node{NodeID: "id", Server: true})) })
		expect("just before it enrolls", "<nil>")
	})
}
