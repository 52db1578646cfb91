package wire

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

func TestEncodeAround(t *testing.T) {
	reply := &IndexedCheckServiceNodes{
		Nodes:     CheckServiceNodes{{Node: &Node{Node: "LastContact", Meta: map[string]string{"LastContact": "LastContact"}}}},
		QueryMeta: QueryMeta{Index: 7, LastContact: time.Second, ConsistencyLevel: "LastContact"},
	}
	before, after, ok := EncodeAround(reply, "LastContact")
	if !ok {
		t.Fatal("the field was not found")
	}
	for _, reply.LastContact = range []time.Duration{0, 200, time.Hour} {
		want, _ := Encode(0, reply)
		if got := slices.Concat(before, EncodeDuration(reply.LastContact), after); !bytes.Equal(got, want[1:]) {
			t.Errorf("with %s: %q, want %q", reply.LastContact, got, want[1:])
		}
	}
	if _, _, ok := EncodeAround(reply, "Meta"); ok {
		t.Error("it finds a field of another struct")
	}
}
