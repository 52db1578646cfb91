package archive

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOrigin(t *testing.T) {
	meta := &raft.SnapshotMeta{Version: 1, ID: "2-7-1", Index: 7, Term: 2, Size: 1}
	meta.Configuration.Servers = []raft.Server{{ID: "alder"}, {ID: "../birch"}, {ID: "cedar"}}
	for cluster, want := range map[string]Origin{
		"dc1-3f9a61c07be2": {"dc1-3f9a61c07be2", "cedar", "alder"},
		"":                 {"cedar", "alder"},
		"a\x00b":           {"cedar", "alder"},
	} {
		var b bytes.Buffer
		if err := WriteFor(cluster, &b, meta, strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadOrigin(bytes.NewReader(b.Bytes())); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: the origin is %q, %v; want %q", cluster, got, err, want)
		}
		if _, err := Verify(&b, Limits{}); err != nil {
			t.Errorf("%q: %v", cluster, err)
		}
	}
}
