package gossip

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// keyring has the keys of the pool.
type keyring struct {
	keys    *memberlist.Keyring // nil: gossip is not encrypted
	file    string              // where Serf writes changes; empty: nowhere
	warning string              // for the operator; may be empty
}

// loadKeyring reads the keyring file, or creates it with the configured key. Its errors
// and warnings never contain a key.
func loadKeyring(cfg Config) (keyring, error) {
	if cfg.Credentials != nil {
		keys := new(memberlist.Keyring)
		return keyring{keys: keys}, cfg.loadManagedKeys(keys)
	}
	var first []byte
	if cfg.EncryptKey != "" {
		var err error
		if first, err = decodeKey(cfg.EncryptKey); err != nil {
			return keyring{}, cfg.errorf("encrypt: %w; generate a key with consul keygen", err)
		}
	}
	if cfg.DataDir == "" || cfg.DisableKeyringFile {
		if first == nil {
			return keyring{}, nil
		}
		keys, err := memberlist.NewKeyring(nil, first)
		return keyring{keys: keys}, err
	}
	file := cfg.file("keyring")
	data, err := textfile.ReadCredential(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return newKeyring(cfg, file, first)
	case err != nil:
		return keyring{}, cfg.errorf("keyring %s: %w; make it readable and writable by the agent", file, withoutPath(err))
	case first != nil && len(bytes.Trim(data, "\x00\r\n\t ")) == 0: // a full disk or a power failure has emptied it
		ring, err := newKeyring(cfg, file, first)
		ring.warning = "the keyring " + file + " was empty and now holds the encrypt key; if the pool's key has been rotated, give this agent the key that `consul keyring -list` shows"
		return ring, err
	}
	return parseKeyring(cfg, file, data, first)
}

// newKeyring creates the keyring file if a key is configured.
func newKeyring(cfg Config, file string, first []byte) (keyring, error) {
	if first == nil {
		return keyring{}, nil
	}
	data, err := json.Marshal([]string{cfg.EncryptKey})
	if err != nil {
		return keyring{}, err
	}
	if err := durable.WriteFile(file, data, 0o600); err != nil {
		return keyring{}, cfg.errorf("keyring %s: %w; make it writable by the agent", file, withoutPath(err))
	}
	keys, err := memberlist.NewKeyring(nil, first)
	return keyring{keys: keys, file: file}, err
}

// parseKeyring reads a JSON list of keys in base64. The first one is the primary key.
func parseKeyring(cfg Config, file string, data, first []byte) (keyring, error) {
	bad := func(err error) (keyring, error) {
		return keyring{}, cfg.errorf("keyring %s: %w; restore it from another agent, or remove it and pass the key with -encrypt", file, err)
	}
	var encoded []string
	if err := json.Unmarshal(data, &encoded); err != nil {
		return bad(errors.New("not a JSON list of keys"))
	}
	if len(encoded) == 0 {
		return bad(errors.New("the keyring contains no keys"))
	}
	keys := make([][]byte, len(encoded))
	known := first == nil
	for i, text := range encoded {
		key, err := decodeKey(text)
		if err != nil {
			return bad(fmt.Errorf("key number %d: %w", i+1, err))
		}
		keys[i] = key
		known = known || string(key) == string(first)
	}
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return bad(err)
	}
	k := keyring{keys: ring, file: file}
	if !known {
		k.warning = "encrypt is not among the keys in " + file + ", which this agent uses instead; set encrypt to the key that `consul keyring -list` shows"
	}
	return k, nil
}

// decodeKey decodes a key. Its errors do not contain the key.
func decodeKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("the key is not base64")
	}
	if err := memberlist.ValidateKey(key); err != nil {
		return nil, fmt.Errorf("the key is %d bytes long, not 16, 24 or 32", len(key))
	}
	return key, nil
}

// isKeyOutdated reports whether a join failed because this agent's primary key is no
// longer in the pool's keyring, and the agent has other keys to try. That happens to a
// member that was down while the pool changed its primary key, if the new key was
// installed on it before.
//
// If any known member accepts the primary key, it is not outdated. The agent may also
// know members that do not accept it: they have contacted the agent, which can decrypt
// their messages.
func (l *library) isKeyOutdated(err error) bool {
	if l.managedKeys {
		return false // only the servers choose the primary key
	}
	if l.keys == nil || err == nil || !strings.Contains(err.Error(), "remote error: no installed keys could decrypt") || len(l.keys.GetKeys()) < 2 {
		return false
	}
	list, tried := l.serf.Memberlist(), 0
	for _, m := range list.Members() {
		if m.Name == l.self.Name || tried == peerSample {
			continue
		}
		tried++
		if n, _ := list.Join([]string{m.Name + "/" + m.Address()}); n > 0 {
			return false
		}
	}
	return true
}

// joinWithOtherKeys tries to join with each of the other keys. The first one that works
// becomes the primary key. If none works, the primary key stays and the result is the
// error of the first attempt.
func (l *library) joinWithOtherKeys(firstErr error, join func() (int, error)) (n int, err error) {
	if !l.tryingKeys.CompareAndSwap(false, true) {
		return 0, firstErr
	}
	defer l.tryingKeys.Store(false)
	keys := slices.Clone(l.keys.GetKeys())
	for _, key := range keys[1:] {
		if l.keys.UseKey(key) != nil {
			continue // removed meanwhile
		}
		if n, err := join(); n > 0 {
			return n, err
		}
	}
	_ = l.keys.UseKey(keys[0])
	return 0, firstErr
}

// keyMismatch is the error of a join that failed because the two sides use different
// keys.
type keyMismatch struct {
	err    error
	advice string
}

// Error implements error.
func (e *keyMismatch) Error() string { return e.err.Error() + "; " + e.advice }

// Unwrap returns the library's error.
func (e *keyMismatch) Unwrap() error { return e.err }

// explainJoinError adds advice to the error of a join that failed because of the keys.
// It has to look at the text: the libraries have no typed error, and each side words it
// differently. keyed says whether this agent has a key.
func (c Config) explainJoinError(err error, keyed bool) error {
	if err == nil {
		return nil
	}
	has := func(text string) bool { return strings.Contains(err.Error(), text) }
	mixed := has("encryption is not configured") || has("remote state is not encrypted")
	switch {
	case has("no installed keys could decrypt") && c.Credentials != nil:
		return &keyMismatch{err, "the remote agent uses a different gossip key: agents fetch the current keys from the servers, " +
			"so check that both belong to this cluster and can reach the server port (8300 by default)"}
	case has("no installed keys could decrypt"):
		advice := "the remote pool uses a different gossip key: set encrypt to that key"
		if c.DataDir != "" && !c.DisableKeyringFile {
			advice += ", without the file " + c.file("keyring") + ", which takes precedence"
		}
		return &keyMismatch{err, advice}
	case otherProtocol().MatchString(err.Error()):
		return explainWrongPort(err)
	case mixed && c.Credentials != nil:
		return &keyMismatch{err, "gossip is not encrypted there: start that agent with a join token from `consul join-token create`"}
	case mixed && keyed:
		return &keyMismatch{err, "gossip is not encrypted there, but this agent has a key: to encrypt a running pool, use encrypt_verify_incoming and encrypt_verify_outgoing"}
	case mixed:
		return &keyMismatch{err, "gossip is encrypted there: set encrypt to the pool's key"}
	default:
		return err
	}
}

// unlessKeyMismatch returns general advice for a failed join, or nothing if err already
// has its own advice about the keys.
func unlessKeyMismatch(err error, advice string) string {
	if errors.As(err, new(*keyMismatch)) {
		return ""
	}
	return "; " + advice
}
