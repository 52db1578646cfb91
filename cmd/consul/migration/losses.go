package migration

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/wire"
)

// Loss is something that would not survive a restore, with the number of objects that it affects. It contains no value or secret.
type Loss struct {
	Kind    string // a record type, a config entry kind, or a kind of object in the API
	Field   string `json:",omitempty"` // a path such as Proxy.Upstreams.Datacenter; empty for whole objects
	Problem string
	Count   int
	Example string `json:",omitempty"` // the name of one object
}

// String returns the loss as a line of text, which may contain unprintable characters.
func (l Loss) String() string {
	subject := strings.TrimSuffix(l.Kind+", field "+l.Field, ", field ")
	objects := strings.TrimSuffix(plural.Count(l.Count, "object")+", such as "+l.Example, ", such as ")
	return fmt.Sprintf("%s: %s (%s)", subject, l.Problem, objects)
}

// The problems that several checks report.
const (
	dropped  = "dropped"
	altered  = "restored with a different value"
	noEffect = "kept in snapshots, but has no effect"
)

// tally groups losses. Its keys have no Count and no Example.
type tally map[Loss]Loss

// add counts one object.
func (t tally) add(kind, field, problem string, object any) {
	key := Loss{Kind: kind, Field: withoutIDs(field), Problem: problem}
	l, seen := t[key]
	if !seen {
		l = key
		l.Example = exampleName(object)
	}
	l.Count++
	t[key] = l
}

// addFields counts the lost fields of an object.
func (t tally) addFields(lost *lostFields, object any) {
	for path, problem := range lost.problems {
		t.add(lost.kind, path, problem, object)
	}
}

func (t tally) sorted() []Loss {
	return slices.SortedFunc(maps.Values(t), func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Field, b.Field), cmp.Compare(a.Problem, b.Problem))
	})
}

var uuid = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// withoutIDs hides UUIDs, because a name can contain a secret: a semaphore's keys are named after sessions.
func withoutIDs(name string) string { return uuid.ReplaceAllString(name, "<id>") }

// exampleName names an object of the API or a snapshot record. It never uses ID, which is a secret for sessions and queries.
func exampleName(object any) string {
	if accessor := textAt(object, "AccessorID"); accessor != "" {
		return accessor
	}
	var parts []string
	for _, path := range []string{"Key", "Node", "Name", "Service.Service", "Service", "Check.Name", "SourceName", "DestinationName", "AuthMethod"} {
		if part := textAt(object, path); part != "" {
			parts = append(parts, part)
		}
	}
	return withoutIDs(strings.Join(parts, "/"))
}

// MaxRecord limits a snapshot record, as the servers do.
const MaxRecord = 4 * state.MaxEntry

// EachRecord calls use for each record of a state.bin. The bytes are valid only during the call.
func EachRecord(snapshot io.Reader, use func(t wire.MessageType, record []byte) error) error {
	r := bufio.NewReaderSize(snapshot, 1<<16)
	record, err := wire.ReadValue(r, nil, MaxRecord) // the header: meta.json has the same index
	if err != nil {
		return fmt.Errorf("snapshot header: %w", err)
	}
	for n := 0; ; n++ {
		t, err := r.ReadByte()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			record, err = wire.ReadValue(r, record[:0], MaxRecord)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", n, err)
		}
		if err := use(wire.MessageType(t), record); err != nil {
			return fmt.Errorf("record %d (%s): %w", n, wire.MessageType(t), err)
		}
	}
}

// Dropped returns the record types, config entry kinds and fields in a state.bin that a restore would drop or ignore. It decodes each
// record as a restore does, encodes the result, and compares that with the record.
func Dropped(snapshot io.Reader) ([]Loss, error) {
	losses, restorer := tally{}, state.NewRestorer(0)
	defer restorer.Abort()
	err := EachRecord(snapshot, func(t wire.MessageType, record []byte) error {
		if t == wire.ConfigEntryRequestType {
			losses.addConfigEntry(record)
		} else if t != wire.ChunkingStateType { // it holds parts of writes that are not complete yet
			losses.addRecord(restorer, t, record)
		}
		return nil
	})
	return losses.sorted(), err
}

// addRecord counts what is lost of a record.
func (t tally) addRecord(restorer *state.Restorer, recordType wire.MessageType, record []byte) {
	lost := newLostFields("record " + recordType.String())
	var encoded []byte
	add, err := restorer.Decode(recordType, func(v any) error {
		err := wire.Decode(record, MaxRecord, v)
		if err == nil {
			encoded, err = wire.Encode(recordType, v)
		}
		return err
	})
	if add != nil && recordType != wire.KVSRequestType { // a key is never rejected, and keys take the most memory
		err = add()
	}
	switch {
	case errors.Is(err, state.ErrSkipped):
		t.add(lost.kind, "", dropped, nil)
	case err != nil: // its text may quote the record
		t.add(lost.kind, "", "invalid, so the restore would fail", nil)
	case add == nil || recordType.UsedByConsulOnly():
		t.add(lost.kind, "", noEffect, nil)
	case wire.PeeringRecords[recordType] != nil:
		var message []byte
		_ = wire.Decode(record, MaxRecord, &message) // it was decoded above
		lost.findUnknownNumbers("", message, wire.PeeringRecords[recordType])
		t.addFields(lost, nil)
	case !bytes.Equal(record, encoded[1:]):
		theirs := plain(record)
		lost.compare("", theirs, plain(encoded[1:]))
		t.addFields(lost, theirs)
	}
}

// findUnknownNumbers adds a protobuf message's unknown fields, which have only numbers.
func (l *lostFields) findUnknownNumbers(path string, message []byte, known wire.ProtoMessage) {
	for v := range wire.ProtoValues(message) {
		if f, ok := known[v.Number]; !ok && (v.Kind != protowire.BytesType || len(v.Bytes) > 0) {
			l.add(join(path, fmt.Sprintf("#%d", v.Number)), noEffect, nil)
		} else if f.Message != nil {
			l.findUnknownNumbers(join(path, f.Name), v.Bytes, f.Message)
		}
	}
}

// addConfigEntry counts what is lost of a config entry. The state keeps unknown kinds and fields, but nothing acts on them.
func (t tally) addConfigEntry(record []byte) {
	var packed []byte
	var kind string
	var request wire.ConfigEntryRequest
	err := wire.Decode(record, MaxRecord, &packed)
	size, _ := wire.ValueSize(packed)
	_ = wire.Decode(packed[:min(size, len(packed))], MaxRecord, &kind) // UnmarshalRecord checks it
	lost := newLostFields(configKind + " " + kind)
	if err != nil || request.UnmarshalRecord(packed, state.MaxEntry) != nil {
		t.add(lost.kind, "", dropped, nil)
		return
	}
	if _, err := wire.NewConfigEntry(kind, ""); err != nil {
		t.add(lost.kind, "", noEffect, plainEntry(packed))
		return
	}
	encoded, _ := (&wire.ConfigEntryRequest{Op: request.Op, Entry: wire.PlainEntry(request.Entry)}).MarshalBinary() // after an error, all fields count as lost
	if bytes.Equal(packed, encoded) {
		return
	}
	theirs := plainEntry(packed)
	lost.compare("", theirs, plainEntry(encoded))
	for path := range lost.problems {
		t.add(lost.kind, path, noEffect, theirs)
	}
}

// plainEntry decodes the entry in a packed wire.ConfigEntryRequest.
func plainEntry(packed []byte) any {
	size, _ := wire.ValueSize(packed)
	entry := valueAt(plain(packed[size:]), "Entry")
	if text, packedAgain := entry.(string); packedAgain {
		return plain([]byte(text))
	}
	return entry
}

// plain decodes msgpack that has been checked. Values that JSON cannot represent stay encoded.
func plain(encoded []byte) any {
	value, err := wire.PlainValue(encoded)
	if err != nil {
		return string(encoded)
	}
	return value
}
