package catalog

import (
	"testing"
	"testing/synctest"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMissingEntriesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, fsm := actortest.System(t), newTestFSM(t)
		supervisor := actortest.NewProbe(t, sys, "supervisor")
		actortest.Parent[any](t, sys, New(Config{Logger: zap.NewNop(), FSM: fsm.FSM, Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)}}), Name)
		synctest.Wait()
		complete := encodeSnapshot(t, snapshotHeader{9}, wire.KVSRequestType, &wire.DirEntry{Key: "k"})
		for _, step := range []struct {
			name            string
			entry, snapshot []byte
			reported        bool
		}{
			{name: "a rejected write", entry: []byte{byte(wire.KVSRequestType), 0x80}},
			{name: "an entry that may be ignored", entry: []byte{120 | 128, 0x80}},
			{name: "one of Consul's resources", entry: []byte{byte(wire.ResourceOperationType), 0x80}},
			{name: "a legacy token", snapshot: encodeSnapshot(t, snapshotHeader{9}, wire.ACLTokenSetRequestType, struct{}{})},
			{name: "an unknown type", entry: []byte{120, 0x80}, reported: true},
			{name: "a complete snapshot", snapshot: complete},
			{name: "the same type again", entry: []byte{120, 0x80}, reported: true},
			{name: "a second snapshot", snapshot: complete},
			{name: "an undecodable entry", entry: []byte{byte(wire.KVSRequestType), 0xc1}, reported: true},
			{name: "an undecodable record", snapshot: encodeSnapshot(t, snapshotHeader{9}, wire.ConfigEntryRequestType, []byte{0xc1}), reported: true},
		} {
			if step.entry != nil {
				fsm.applyBytes(step.entry)
			} else if err := restoreBytes(fsm.FSM, step.snapshot); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			got := supervisor.LastConditions()
			if reported := len(got) == 1 && got[0].Cause == condition.EntryNotApplied; reported != step.reported {
				t.Errorf("after %s, the conditions are %v", step.name, got)
			}
		}
	})
}
