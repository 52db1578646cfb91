package gossip

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

func TestKeyRotation(t *testing.T) {
	const first, second = "MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="
	cfg := config("a")
	cfg.EncryptKey, cfg.DataDir = first, t.TempDir()
	cfg.Gossip.GossipInterval = 200 * time.Millisecond // members have 16 times that to answer
	a := start(t, cfg)
	keyring := cfg.file("keyring")
	cfg = config("b")
	cfg.EncryptKey = first
	b := start(t, cfg)
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	if !a.view.Load().Encrypted {
		t.Error("the view says that gossip is not encrypted")
	}
	change := func(verb messages.KeyringVerb, key string) messages.KeyringChanged {
		t.Helper()
		got, err := do(t, a, &messages.ChangeKeyring{Verb: verb, Key: secret.Text(key)})
		if err != nil || got.NumNodes != 2 || got.NumResp != 2 {
			t.Fatalf("%s: %+v, %v; want both members to answer", verb, got, err)
		}
		return got
	}
	change(messages.InstallKey, second)
	if got := change(messages.ListKeys, ""); got.Keys[first] != 2 || got.Keys[second] != 2 || got.PrimaryKeys[first] != 2 {
		t.Errorf("keys %v, primary %v; want both keys on both members", got.Keys, got.PrimaryKeys)
	}
	change(messages.UseKey, second)
	change(messages.RemoveKey, first)
	if got := change(messages.ListKeys, ""); len(got.Keys) != 1 || got.PrimaryKeys[second] != 2 || len(got.PrimaryKeys) != 1 {
		t.Errorf("keys %v, primary %v; want the second key alone", got.Keys, got.PrimaryKeys)
	}
	if file := read(t, keyring); !strings.Contains(file, second) || strings.Contains(file, first) {
		t.Errorf("the keyring file of a is %s, want the second key alone", file)
	}
	b.crash(t) // b has no keyring file, but must still have the second key
	if got := change(messages.ListKeys, ""); got.PrimaryKeys[second] != 2 {
		t.Errorf("primary keys after the restart of b: %v", got.PrimaryKeys)
	}

	resp, err := do(t, a, &messages.ChangeKeyring{Verb: messages.RemoveKey, Key: secret.Text(second)})
	if err == nil || resp.NumErr != 2 || !strings.Contains(resp.Messages["b"], "primary key") {
		t.Errorf("removing the primary key: %+v, %v; want the reason of both members", resp, err)
	}
	if _, err := do(t, a, &messages.ChangeKeyring{Verb: messages.InstallKey, Key: "x"}); err == nil {
		t.Error("a bad key was accepted")
	}
	if _, err := do(t, a, &messages.ChangeKeyring{Verb: "burn", Key: secret.Text(first)}); err == nil {
		t.Error("an unknown verb was accepted")
	}
	c := start(t, config("c")) // without a key
	if _, err := do(t, c, &messages.JoinPool{Addresses: []string{a.address()}}); err == nil {
		t.Error("an agent without the key has joined")
	}
}

// TestKeyringOnFullDisk has an agent change its keys while it cannot write files. The old file remains, and gets the new
// keys as soon as that is possible.
func TestKeyringOnFullDisk(t *testing.T) {
	cfg := config("a")
	cfg.EncryptKey, cfg.DataDir = keyHere, t.TempDir()
	a := start(t, cfg)
	file := cfg.file("keyring")
	before := read(t, file)
	blocked := []string{file + ".new", file + ".tmp"}
	for _, path := range blocked {
		if err := os.MkdirAll(filepath.Join(path, "x"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := do(t, a, &messages.ChangeKeyring{Verb: messages.InstallKey, Key: secret.Text(keyElsewhere)}); err == nil || !strings.Contains(got.Messages["a"], "keyring file") {
		t.Errorf("a key that cannot be stored was installed: %+v, %v", got, err)
	}
	if got := read(t, file); got != before {
		t.Errorf("the keyring file is %q, want %q", got, before)
	}
	for _, path := range blocked {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := do(t, a, &messages.ChangeKeyring{Verb: messages.UseKey, Key: secret.Text(keyElsewhere)}); err != nil {
		t.Fatal(err)
	}
	if got := read(t, file); !strings.Contains(got, keyElsewhere) || !strings.Contains(got, keyHere) {
		t.Errorf("the keyring file is %s after the disk has room again, want both keys", got)
	}
}

// TestMissedKeyRotation has a member miss a change of the pool's primary key. If the
// member has the new key already, it joins again without help. If it has none of the
// pool's keys, it keeps its own.
func TestMissedKeyRotation(t *testing.T) {
	cfg := config("a")
	cfg.EncryptKey = keyHere
	a := start(t, cfg)
	old := base64.StdEncoding.EncodeToString(make([]byte, 16))
	restart := func(name string, keys ...string) *agent {
		cfg := config(name)
		cfg.DataDir = t.TempDir()
		if err := os.MkdirAll(filepath.Join(cfg.DataDir, "serf"), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, cfg.file("keyring"), `["`+strings.Join(keys, `","`)+`"]`)
		return start(t, cfg)
	}
	b := restart("b", old, keyElsewhere, keyHere)
	if n, err := do(t, a, &messages.JoinPool{Addresses: []string{b.address()}}); n != 0 || err == nil { // b knows a from then on
		t.Errorf("a joined b, which uses an old key: %d, %v", n, err)
	}
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	if got, err := do(t, a, &messages.ChangeKeyring{Verb: messages.ListKeys}); err != nil || got.PrimaryKeys[keyHere] != 2 {
		t.Errorf("primary keys %v, %v; want the pool's key on both", got.PrimaryKeys, err)
	}
	c := restart("c", old, keyElsewhere)
	if n, err := do(t, c, &messages.JoinPool{Addresses: []string{a.address()}}); n != 0 || err == nil || !strings.Contains(err.Error(), "a different gossip key") {
		t.Errorf("without a key of the pool: %d, %v", n, err)
	}
	if got, err := do(t, c, &messages.ChangeKeyring{Verb: messages.ListKeys}); err != nil || got.PrimaryKeys[old] != 1 {
		t.Errorf("primary keys %v, %v; want the old key", got.PrimaryKeys, err)
	}
}
