package gossip

import (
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
