package catalog

import (
	"io"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// IsolationRecord returns the snapshot record that marks a snapshot with this index as isolated. Raft appends it to a snapshot
// from other servers before restoring it.
func (*FSM) IsolationRecord(index uint64) ([]byte, error) {
	return wire.Encode(wire.SystemMetadataRequestType, state.Isolation(index).Entry())
}

// CheckComplete returns an error if a snapshot ends within a record.
func (*FSM) CheckComplete(snapshot io.Reader) error {
	_, err := archive.InspectState(snapshot, nil)
	return err
}
