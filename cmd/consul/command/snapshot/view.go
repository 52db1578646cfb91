package snapshot

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/migration"
	"github.com/actor-consul/consul/messages/wire"
)

// View returns the state in an archive, with only the records of some types. It fails if it cannot read one of these records.
func (o *Opener) View(path string, types []wire.MessageType) (view *state.View, err error) {
	in, err := o.open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	err = unpack(in, func(meta *raft.SnapshotMeta, records io.Reader) error {
		var skipped error
		view, skipped, err = restoreRecords(records, meta.Index, func(t wire.MessageType) bool { return slices.Contains(types, t) })
		return errors.Join(err, skipped)
	})
	return view, withRemedy(err)
}

// restoreRecords restores the wanted records of a state.bin. skipped describes one that this version cannot read.
func restoreRecords(records io.Reader, index uint64, wanted func(wire.MessageType) bool) (view *state.View, skipped, err error) {
	restorer := state.NewRestorer(max(index, 1))
	defer restorer.Abort()
	err = migration.EachRecord(records, func(t wire.MessageType, record []byte) error {
		if !wanted(t) {
			return nil
		}
		_, err := restorer.Add(t, func(v any) error { return wire.Decode(record, migration.MaxRecord, v) })
		if errors.Is(err, state.ErrSkipped) {
			skipped, err = fmt.Errorf("a record of the type %s is unreadable: %w", t, err), nil
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return restorer.Commit().View(), skipped, nil
}
