package credentials

import (
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestHintForACAFrom1969(t *testing.T) {
	old := time.Unix(-60, 0).UTC()
	for _, tt := range []struct {
		name   string
		status credentialrpc.Status
		hint   bool
	}{
		{"1969", credentialrpc.Status{CAStarts: old}, true},
		{"1970", credentialrpc.Status{CAStarts: time.Unix(0, 0).UTC()}, false},
		{"a leader that would create another such CA", credentialrpc.Status{}, false},
		{"already rotating", credentialrpc.Status{CAStarts: old, Rotation: credentialrpc.Rotation{Keys: credentialrpc.Keys{CA: true}}}, false},
	} {
		if got := formatStatus(&tt.status); strings.Contains(got, "rotate-ca") != tt.hint {
			t.Errorf("%s: got %s", tt.name, got)
		}
	}
}
