package gossip

import (
	"encoding/base64"
	"encoding/json"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// keyringFile keeps the keyring file equal to the keys that are in use.
//
// Serf writes the file in place: on a full disk, or after a power failure, it is empty, and the agent has no keys at its
// next start. So Serf gets another path, which only shows it whether the disk takes a file. It tells nobody when it
// has changed the keys, but it then answers the request. Before each packet, the transport therefore has the file saved if
// the keys have changed.
type keyringFile struct {
	path string
	keys *memberlist.Keyring
	log  *log.Logger

	write    func(path string, text []byte, mode os.FileMode) error
	attempts sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	saved   [][]byte
	saving  chan struct{} // closed when the current attempt has ended or timed out; nil: there is none
	failed  [][]byte      // the keys of the last attempt, if it has failed
	retryAt time.Time     // when to try these again
}

const (
	// keyringPatience is how long packets wait for one attempt to save the file. A disk that hangs must not silence this member.
	keyringPatience = time.Second
	// keyringRetry is the time between two attempts to save the same keys.
	keyringRetry = 5 * time.Second
)

// newKeyringFile returns nil if the keys are not kept in a file. stored has the keys in the file, which may differ from those
// in use after a restart of the actor.
func newKeyringFile(stored keyring, keys *memberlist.Keyring, logger *log.Logger) *keyringFile {
	if stored.file == "" || keys == nil {
		return nil
	}
	return &keyringFile{path: stored.file, keys: keys, log: logger, write: durable.WriteFile, saved: slices.Clone(stored.keys.GetKeys())}
}

// serfPath returns the path to which Serf writes.
func (f *keyringFile) serfPath() string {
	if f == nil {
		return ""
	}
	return f.path + ".new"
}

// update saves the keys if they have changed, and waits for that, but no longer than keyringPatience.
func (f *keyringFile) update() {
	if f == nil {
		return
	}
	if saving := f.begin(); saving != nil {
		<-saving
	}
}

// begin starts an attempt to save the keys if one is due. It returns the channel of the current attempt, or nil.
func (f *keyringFile) begin() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	keys := slices.Clone(f.keys.GetKeys()) // memberlist changes the list in place
	switch {
	case f.saving != nil:
		return f.saving
	case f.closed, slices.EqualFunc(keys, f.saved, slices.Equal), slices.EqualFunc(keys, f.failed, slices.Equal) && time.Now().Before(f.retryAt):
		return nil
	}
	done := make(chan struct{})
	f.saving = done
	release := sync.OnceFunc(func() { close(done) })
	timeout := time.AfterFunc(keyringPatience, release)
	f.attempts.Go(func() {
		defer release()
		defer timeout.Stop()
		f.end(keys, f.save(keys))
	})
	return done
}

// close waits for the current attempt, and saves the keys if they have changed since. Nothing is written after it returns.
func (f *keyringFile) close() {
	if f == nil {
		return
	}
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.attempts.Wait()
	if keys := slices.Clone(f.keys.GetKeys()); !slices.EqualFunc(keys, f.saved, slices.Equal) {
		f.end(keys, f.save(keys))
	}
}

func (f *keyringFile) end(keys [][]byte, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.saving = nil
	if err != nil {
		f.failed, f.retryAt = keys, time.Now().Add(keyringRetry)
		f.log.Printf("[ERR] serf: the gossip keys have changed, and cannot be saved in %s: %v; %s, or the agent will use the old keys after a restart", f.path, withoutPath(err), durable.Remedy(err))
		return
	}
	f.saved, f.failed = keys, nil
}

// save writes the keys in Serf's format.
func (f *keyringFile) save(keys [][]byte) error {
	encoded := make([]string, len(keys))
	for i, key := range keys {
		encoded[i] = base64.StdEncoding.EncodeToString(key)
	}
	text, err := json.MarshalIndent(encoded, "", "  ")
	if err != nil {
		return err
	}
	_ = os.Remove(f.serfPath()) // it has keys, too, and takes room
	return f.write(f.path, text, 0o600)
}
