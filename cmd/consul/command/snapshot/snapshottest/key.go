package snapshottest

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"
)

// Key is an age key pair, as strings and in files.
type Key struct {
	Public, PublicFile, Private, PrivateFile string

	identity *age.X25519Identity
}

// NewKey generates a key of the type that every version of age supports.
func NewKey(t *testing.T) Key {
	t.Helper()
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // see above
	if err != nil {
		t.Fatal(err)
	}
	public, private := identity.Recipient().String(), identity.String()
	return Key{public, File(t, "key.pub", "# backups\n"+public+"\n"), private, File(t, "key", "# public key: "+public+"\n"+private+"\n"), identity}
}

// Decrypt fails the test unless data is encrypted to the key.
func (k Key) Decrypt(t *testing.T, data []byte) []byte {
	t.Helper()
	r, err := age.Decrypt(bytes.NewReader(data), k.identity)
	if err == nil {
		data, err = io.ReadAll(r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// File creates a temporary file, and returns its path.
func File(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Read returns a file's content.
func Read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
