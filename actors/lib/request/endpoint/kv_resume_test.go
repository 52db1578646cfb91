package endpoint

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/lockclaim"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestOnlyTheFormerHolderSkipsItsLockDelay(t *testing.T) {
	s, stored := testStore(t), lockclaim.Claim{Session: "gone", Resumes: "earlier"}.Encode()
	write(t, s, func(tx *state.Tx) error {
		return tx.SessionCreate(&wire.Session{ID: "gone", Node: "n1", LockDelay: time.Second})
	})
	write(t, s, func(tx *state.Tx) error {
		_, err := tx.KVSLock(&wire.DirEntry{Key: "delayed", Session: "gone", Value: stored})
		return err
	})
	write(t, s, func(tx *state.Tx) error { tx.SessionDestroy("gone"); return nil })
	for value, want := range map[string]bool{
		string(lockclaim.Claim{Session: idSess, Resumes: "gone"}.Encode()):    true,
		string(lockclaim.Claim{Session: idSess, Resumes: "earlier"}.Encode()): false,
		string(lockclaim.Claim{Session: idSess}.Encode()):                     false,
		string(stored): false,
		"":             false,
	} {
		req := &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: "delayed", Session: idSess, Value: []byte(value)}}
		if got, err := KVApply.Prepare(&Env{View: s.View(), Now: noon, Rights: acl.Everything}, req, new(bool)); got != want || err != nil {
			t.Errorf("%s: %t, %v", value, got, err)
		}
	}
}
