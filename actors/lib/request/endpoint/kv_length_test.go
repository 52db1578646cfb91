package endpoint

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestNewKeyFitsInURL(t *testing.T) {
	stored := strings.Repeat("s", maxKeyInURL+1)
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: stored}); return nil })
	for name, tt := range map[string]struct {
		op       wire.KVOp
		key      string
		rejected bool
	}{
		"at the limit":       {wire.KVSet, strings.Repeat("k/", maxKeyInURL/2), false},
		"set":                {wire.KVSet, strings.Repeat("k", maxKeyInURL+1), true},
		"cas":                {wire.KVCAS, strings.Repeat("k", maxKeyInURL+1), true},
		"lock":               {wire.KVLock, strings.Repeat("k", maxKeyInURL+1), true},
		"long when encoded":  {wire.KVSet, strings.Repeat(" ", maxKeyInURL/3+1), true},
		"update of a stored": {wire.KVSet, stored, false},
		"delete":             {wire.KVDelete, stored, false},
	} {
		env, entry := aclEnv(s), wire.DirEntry{Key: tt.key}
		env.Rights = orEverything(nil)
		_, single := prepareKV(env, &wire.KVSRequest{Op: tt.op, DirEnt: entry}, new(bool))
		inTxn := prepareKeyOp(env, &wire.TxnKVOp{Verb: tt.op, DirEnt: entry})
		for _, err := range []error{single, inTxn} {
			if (err != nil) != tt.rejected || err != nil && !strings.Contains(err.Error(), "use a shorter key") {
				t.Errorf("%s: got %v, want rejected = %t", name, err, tt.rejected)
			}
		}
	}
}
