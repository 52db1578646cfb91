// Package datadir creates and locks the data directory, so that only one agent uses it at
// a time, and stores the node ID in it. The other files in it belong to the actors.
package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// The files of this package.
const (
	lockFile   = "agent.lock"
	nodeIDFile = "node-id"
)

// ErrInUse means that another process has locked the directory.
var ErrInUse = errors.New("in use by another agent")

// secretSize is the number of bytes of a secret.
const secretSize = 32

// Dir is a data directory that this process has locked.
type Dir struct {
	path string
	lock *os.File
}

// Open creates the directory if it does not exist, and locks it. The system releases the
// lock when the process ends, even after a crash.
func Open(path string) (*Dir, error) {
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("data directory %s cannot be created: %w; choose another with -data-dir", path, reason(err))
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("data directory %s cannot be written: %w; make it writable for this user, or choose another with -data-dir", path, reason(err))
	}
	if err := platform.Lock(lock); err != nil {
		defer lock.Close()
		if errors.Is(err, platform.ErrLocked) {
			return nil, fmt.Errorf("data directory %s is %w%s; stop it, or give this one its own -data-dir", path, ErrInUse, holder(lock))
		}
		return nil, fmt.Errorf("data directory %s cannot be locked: %w", path, err)
	}
	d := &Dir{path: path, lock: lock}
	if err := d.writePID(); err != nil {
		lock.Close()
		return nil, err
	}
	return d, nil
}

// HasData reports whether an agent has used a directory.
func HasData(path string) bool {
	_, err := os.Stat(filepath.Join(path, nodeIDFile))
	return path != "" && err == nil
}

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }

// writePID writes the process ID into the lock file. The error of another agent that finds
// the directory locked has it.
func (d *Dir) writePID() error {
	text := fmt.Appendf(nil, "%d\n", os.Getpid())
	_, err := d.lock.WriteAt(text, 0) // before the file is cut, so that it keeps its room on a full disk
	if err == nil {
		err = d.lock.Truncate(int64(len(text)))
	}
	if err != nil {
		return fmt.Errorf("data directory %s cannot be written: %w; %s, or choose another directory with -data-dir", d.path, reason(err), durable.Remedy(err))
	}
	return nil
}

// holder returns the process that has the lock, for an error message, or "" if unknown.
func holder(lock *os.File) string {
	var pid int
	if _, err := fmt.Fscan(lock, &pid); err != nil {
		return ""
	}
	return fmt.Sprintf(" (process %d)", pid)
}

// NodeID returns the permanent ID of this node: the configured one, the stored one, or else
// a new random one. It stores the ID for the next start.
func (d *Dir) NodeID(configured string) (string, error) {
	path := filepath.Join(d.path, nodeIDFile)
	if configured != "" {
		return configured, d.write(path, configured)
	}
	stored, err := textfile.Read(path) // an operator may have written it
	switch {
	case err == nil:
		id := strings.ToLower(strings.TrimSpace(string(stored)))
		if _, err := uuid.ParseUUID(id); err != nil {
			return "", fmt.Errorf("%s is damaged: %q is not a node ID; restore this node's ID, or remove the file to generate a new one", path, id)
		}
		return id, nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("the node ID cannot be read: %w", err)
	}
	id, err := uuid.GenerateUUID()
	if err != nil {
		return "", fmt.Errorf("generate a node ID: %w", err)
	}
	return id, d.write(path, id)
}

// Secret returns the random secret in a file. It makes the file if there is none, or if it is damaged.
func (d *Dir) Secret(file string) ([]byte, error) {
	path := filepath.Join(d.path, file)
	stored, err := os.ReadFile(path)
	if secret, failed := hex.DecodeString(string(stored)); err == nil && failed == nil && len(secret) == secretSize {
		return secret, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the secret in %s cannot be read: %w; let the agent read the file, or remove it", path, reason(err))
	}
	secret := NewSecret()
	return secret, d.write(path, hex.EncodeToString(secret))
}

// NewSecret returns a random secret that is not stored.
func NewSecret() []byte {
	secret := make([]byte, secretSize)
	_, _ = rand.Read(secret) // it never fails
	return secret
}

// write replaces a small file atomically: after a crash, the file has the old or the new
// content.
func (d *Dir) write(path, text string) error {
	if err := durable.WriteFile(path, []byte(text), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", path, reason(err))
	}
	return nil
}

// reason removes the system call and the path from an error: the text around it has the
// path already.
func reason(err error) error {
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) {
		return pathErr.Err
	}
	return err
}

// TemporaryNodeID returns the ID of a node without a data directory: the configured one, or
// a new random one that is not stored.
func TemporaryNodeID(configured string) (string, error) {
	if configured != "" {
		return configured, nil
	}
	return uuid.GenerateUUID()
}
