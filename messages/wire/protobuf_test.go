package wire

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// TestProtoMessage: a message is the same after it was read and written, with the fields that
// only a later version knows.
func TestProtoMessage(t *testing.T) {
	peering := map[string]any{
		"ID": "i", "Name": "n", "Meta": map[string]any{"k": "v", "l": "w"}, "State": uint64(3), "PeerCAPems": []any{"a", "b"},
		"Remote": map[string]any{"Datacenter": "d", "Locality": map[string]any{"Region": "r"}},
	}
	data := PeeringMessage.Encode(peering)
	data = protowire.AppendString(protowire.AppendTag(data, 99, protowire.BytesType), "later")
	read, err := PeeringMessage.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if again := PeeringMessage.Encode(read); !bytes.Equal(again, data) {
		t.Errorf("%q, want %q", again, data)
	}
	for n := range data {
		if read, err := PeeringMessage.Decode(data[:n]); err == nil && !bytes.Equal(PeeringMessage.Encode(read), data[:n]) {
			t.Errorf("the first %d bytes are read as %v", n, read)
		}
	}
}

func TestProtoNumberInPlaceOfMap(t *testing.T) {
	if fields, err := PeeringMessage.Decode(appendProtoVarint(nil, 5, 1)); err == nil {
		t.Errorf("a number is accepted as Meta: %v", fields)
	}
}
