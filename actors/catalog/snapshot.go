package catalog

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// A snapshot has the format of Consul's state.bin: a header followed by records. Each
// record is a type byte and a value in msgpack.

// MaxRecord is the maximum length of a snapshot record in bytes. A record can combine several log entries: that of a
// check also holds its node and its service's tags.
const MaxRecord = 4 * MaxEntry

// snapshotHeader is the beginning of a snapshot.
type snapshotHeader struct {
	LastIndex uint64 // index of the last log entry that the snapshot contains
}

// Snapshot implements raft.FSM. It is quick, because the view is immutable.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.Err(); err != nil {
		return nil, err
	}
	return snapshot{f.View(), f.chunks.record(), f.changesFile, f.gap, f.gapFile}, nil
}

// snapshot writes a view, while the FSM applies further entries.
type snapshot struct {
	view    *state.View
	chunks  *chunkRecord // nil if there are no incomplete entries
	changes changesFile
	gap     gap
	gapFile gapFile
}

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := writeState(sink, s.view, s.chunks); err != nil {
		return errors.Join(fmt.Errorf("write the state to snapshot %s: %w", sink.ID(), err), sink.Cancel())
	}
	if err := s.gapFile.write(sink.ID(), s.gap); err != nil {
		return errors.Join(fmt.Errorf("record that snapshot %s lacks an entry: %w", sink.ID(), err), sink.Cancel())
	}
	s.changes.write(sink.ID(), s.view)
	return sink.Close()
}

// Release implements raft.FSMSnapshot. It does nothing.
func (snapshot) Release() {}

// ReplacedState returns a function that writes the current state as a snapshot, or nil if the state only waits for a restore. Raft
// saves it before a restore. Any goroutine may call it.
func (f *FSM) ReplacedState() func(io.Writer) error {
	view := f.View()
	if view.AwaitsRestore() {
		return nil
	}
	return func(w io.Writer) error { return WriteState(w, view) }
}

// WriteState writes a view to w as a snapshot.
func WriteState(w io.Writer, view *state.View) error { return writeState(w, view, nil) }

func writeState(w io.Writer, view *state.View, incomplete *chunkRecord) error {
	buf := bufio.NewWriterSize(w, 1<<18)
	enc := wire.NewEncoder(buf)
	if err := enc.Encode(&snapshotHeader{LastIndex: view.LastIndex()}); err != nil {
		return err
	}
	for t, record := range view.Records() {
		if err := buf.WriteByte(byte(t)); err != nil {
			return err
		}
		var err error
		if kept, ok := record.(*state.KeptRecord); ok {
			_, err = buf.Write(kept.Value)
		} else {
			err = enc.Encode(record)
		}
		if err != nil {
			return fmt.Errorf("%s record: %w", t, err)
		}
	}
	if incomplete != nil {
		if err := errors.Join(buf.WriteByte(byte(wire.ChunkingStateType)), enc.Encode(incomplete)); err != nil {
			return fmt.Errorf("%s record: %w", wire.ChunkingStateType, err)
		}
	}
	return buf.Flush()
}

// SetRestoreIndex sets the log index at which the next restored snapshot takes effect. If
// an operator restores an old snapshot, it is greater than the index in the snapshot
// itself. Raft calls it before Restore.
func (f *FSM) SetRestoreIndex(index uint64) { f.restoreIndex = index }

// Restore implements raft.FSM. It reads the snapshot into a new store, which replaces the
// current one when the snapshot is complete. After an error the state is unchanged.
func (f *FSM) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	f.restoring.Store(true)
	defer f.restoring.Store(false)
	store, result, err := readState(rc)
	if err != nil {
		return fmt.Errorf("read the state from a snapshot: %w", err)
	}
	f.replaceState(store, result)
	return nil
}

// Restoring reports whether Restore is running.
func (f *FSM) Restoring() bool { return f.restoring.Load() }

// WaitEnded returns when a snapshot replaced a state that waited for a restore. It is the zero time if this process has not seen that.
func (f *FSM) WaitEnded() time.Time {
	if at := f.waitEnded.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (f *FSM) replaceState(by *state.Store, result *restored) {
	if f.View().AwaitsRestore() {
		f.waitEnded.Store(new(time.Now()))
	}
	f.chunks = result.chunks
	clear(f.skipped)
	if f.prepare != nil {
		f.prepare(by)
	}
	by.TakeOverAt(f.restoreIndex)
	f.changesFile.read(f.restoreIndex, by)
	f.store.Swap(by).Abandon()
	f.buildLoggedACLs()
	f.gap = f.gapFile.read(f.restoreIndex)
	result.Missing = f.gap.Detail
	f.omitted(f.restoreIndex, result)
}

// readState reads a snapshot. It never panics, and its memory use is limited to a small
// factor of the bytes read from r.
func readState(r io.Reader) (store *state.Store, result *restored, err error) {
	src := bufio.NewReaderSize(r, 1<<16)
	var header snapshotHeader
	value, err := wire.ReadValue(src, nil, MaxRecord)
	if err == nil {
		err = wire.Decode(value, MaxRecord, &header)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("header: %w", err)
	}
	restorer := state.NewRestorer(header.LastIndex)
	restorer.SetNow(time.Now())
	defer restorer.Abort()
	defer func() {
		if p := recover(); p != nil { // a bug in this program: invalid records return errors
			err = fmt.Errorf("record %d: %w", result.Records, panics.Error(p))
		}
	}()
	result = &restored{Index: header.LastIndex, Skipped: map[wire.MessageType]int{}, Kept: map[wire.MessageType]int{}}
	result.Reasons = map[wire.MessageType]error{}
	batches, stop := decodeBatches(src, restorer)
	defer stop()
	var tenancy tenancyCheck
	for b := range batches {
		<-b.decoded
		for _, record := range b.records {
			tenancy.add(record)
			if err := result.add(restorer, record); err != nil {
				return nil, nil, fmt.Errorf("record %d (%s): %w", result.Records, record.Type, err)
			}
		}
		if errors.Is(b.err, io.EOF) {
			store = restorer.Commit()
			result.Merged = tenancy.merged(store.View(), result.Skipped[wire.ConfigEntryRequestType])
			return store, result, nil
		}
		if b.err != nil {
			return nil, nil, fmt.Errorf("record %d: %w", result.Records, b.err)
		}
		b.release()
	}
	return nil, nil, io.ErrUnexpectedEOF
}

// add adds a record to the state.
func (r *restored) add(to *state.Restorer, record record) error {
	if record.Type == wire.ChunkingStateType && record.err == nil {
		r.chunks = record.chunks.chunks()
		return nil
	}
	if record.Type.UsedByConsulOnly() {
		r.Kept[record.Type]++
	}
	err := record.err
	switch {
	case err != nil:
	case record.add == nil:
		to.Keep(record.Type, record.value)
	default:
		err = record.add()
	}
	if errors.Is(err, state.ErrSkipped) {
		r.Skipped[record.Type]++
		r.Reasons[record.Type], err = err, nil
	}
	if err == nil {
		r.Records++
	}
	return err
}
