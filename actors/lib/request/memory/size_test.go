package memory

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

type tree struct {
	Name     string
	Children []*tree
	Any      any
	hidden   []byte
}

// TestSizeOf compares the estimates with the length of the JSON.
func TestSizeOf(t *testing.T) {
	long := strings.Repeat("x", 100000)
	for name, v := range map[string]any{
		"value":     &wire.DirEntry{Key: "k", Value: []byte(long)},
		"entries":   wire.DirEntries{{Key: "k", Value: []byte(long)}, {Key: long}},
		"check":     []wire.CheckServiceNode{{Node: &wire.Node{Meta: map[string]string{"a": long}}, Service: &wire.NodeService{Tags: []string{long}}, Checks: wire.HealthChecks{{Output: long}}}},
		"recursive": tree{Children: []*tree{{Name: long}, {Any: map[string]any{"a": []any{long, 1, nil}}}}, hidden: []byte(long)},
	} {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		if size := int(SizeOf(v)); size < len(text)*9/10 || size > len(text)*11/10 {
			t.Errorf("%s: estimated %d, is %d", name, size, len(text))
		}
	}
	if SizeOf(nil) != 0 {
		t.Error("nil has a size")
	}
}

// TestSizeOfStrings checks the shortcuts for strings against named types, which take none. Quotas depend on the exact sizes.
func TestSizeOfStrings(t *testing.T) {
	type labels map[string]string
	for _, m := range []map[string]string{nil, {"": ""}, {"a": "bc", "def": "ghij"}} {
		if got, want := SizeOf(m), SizeOf(labels(m)); got != want {
			t.Errorf("%v: %d, want %d", m, got, want)
		}
	}
	if got, want := SizeOf(struct{ A string }{"abc"}), SizeOf(struct{ A *string }{new("abc")}); got != want {
		t.Errorf("a string field: %d, want %d", got, want)
	}
}

func BenchmarkSizeOf(b *testing.B) {
	one := wire.DirEntries{{Key: "key", Value: []byte("value")}}
	for b.Loop() {
		SizeOf(one)
	}
}
