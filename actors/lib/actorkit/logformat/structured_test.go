package logformat

import (
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
)

func TestReferenceListsTheKeys(t *testing.T) {
	reference, err := os.ReadFile("../../../../docs/reference/log.md")
	if err != nil {
		t.Fatal(err)
	}
	keys := append(logfield.Names(), alwaysStrings...)
	for released, shared := range synonyms {
		keys = append(keys, released, shared)
	}
	for _, key := range keys {
		if !strings.Contains(string(reference), "`"+key+"`") {
			t.Errorf("docs/reference/log.md lacks the key %s", key)
		}
	}
}
