package snapshot

import (
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestDryRunNamesCredentials(t *testing.T) {
	cluster := func(id, firstCA, key, joinToken string, nodes ...string) state.Amendment {
		keys := []string{key}
		objects := secureWith(&enroll.Cluster{
			ID: id, FirstCA: firstCA, Roots: keys, GossipKeys: keys, Inherited: &enroll.Inherited{JoinTokens: []string{"initial"}},
		}, nodes...)
		token := &enroll.StoredToken{JoinToken: credentialrpc.JoinToken{ID: joinToken, Expires: time.Now().Add(time.Hour)}}
		objects.Metadata = append(objects.Metadata, *enroll.Tokens.Put(joinToken, token).Entry)
		return objects
	}
	saved := cluster("saved", "first", "key", "group", "a")
	for name, tt := range map[string]struct {
		now  state.Amendment
		want []string
	}{
		"unchanged":  {saved, nil},
		"not secure": {state.Amendment{}, []string{"not secure"}},
		"changed since": {cluster("saved", "first", "next", "later", "b"),
			[]string{"their agent CA", "their gossip key", "not work: group", "stay valid: later", "not work: a", "stay enrolled: b"}},
		"other secrets": {cluster("new", "other", "other", "initial"),
			[]string{"their agent CA", "needs a new join token", "their gossip key", "not work: group", "stay valid: initial", "repeat each later"}},
	} {
		out, _ := dryRun(t, tt.now, saved)
		notes := strings.Split(out, "Credentials: ")[1:]
		if len(notes) != len(tt.want) {
			t.Fatalf("%s: want %q:\n%s", name, tt.want, out)
		}
		for i, want := range tt.want {
			if !strings.Contains(notes[i], want) {
				t.Errorf("%s: %q lacks %q", name, notes[i], want)
			}
		}
	}
}
