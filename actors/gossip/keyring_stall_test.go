package gossip

import (
	"encoding/json"
	"io/fs"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// TestKeyringOnHungDisk checks that a save that hangs delays gossip once, and not for every packet.
func TestKeyringOnHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, err := memberlist.NewKeyring(nil, make([]byte, 16))
		if err != nil {
			t.Fatal(err)
		}
		f := &keyringFile{path: filepath.Join(t.TempDir(), "keyring"), keys: keys, write: func(string, []byte, fs.FileMode) error {
			<-t.Context().Done()
			return nil
		}}
		start := time.Now()
		for range 10 {
			f.update()
		}
		if took := time.Since(start); took != keyringPatience {
			t.Errorf("ten packets waited for %v, want %v", took, keyringPatience)
		}
	})
}

// TestKeyringCloseSavesLatestKeys changes the keys during a slow save. No packet follows that would start the next save.
func TestKeyringCloseSavesLatestKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, err := memberlist.NewKeyring(nil, make([]byte, 16))
		if err != nil {
			t.Fatal(err)
		}
		var saved []string
		f := &keyringFile{path: filepath.Join(t.TempDir(), "keyring"), keys: keys, write: func(_ string, text []byte, _ fs.FileMode) error {
			time.Sleep(2 * keyringPatience)
			return json.Unmarshal(text, &saved)
		}}
		f.update()
		if err := keys.AddKey(make([]byte, 32)); err != nil {
			t.Fatal(err)
		}
		f.close()
		if len(saved) != 2 {
			t.Errorf("the file has the keys %q, want both", saved)
		}
	})
}
