package gossip

import (
	"bytes"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// keyOf returns the key that a letter stands for.
func keyOf(letter rune) string {
	return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{byte(letter)}, 32))
}

// keySource holds an agent's managed keys.
type keySource struct {
	credentials messages.Published[enroll.Credentials]
}

func manage(cfg *Config, letters string) *keySource {
	s := &keySource{}
	s.publish(letters)
	cfg.Credentials = &s.credentials
	return s
}

// publish sets one key for each letter.
func (s *keySource) publish(letters string) {
	c := new(enroll.Credentials)
	for _, letter := range letters {
		c.GossipKeys = append(c.GossipKeys, keyOf(letter))
	}
	s.credentials.Publish(c)
}

func (s *keySource) sync(t *testing.T, a *agent, letters string) {
	t.Helper()
	s.publish(letters)
	if _, err := do(t, a, &messages.SyncGossipKeys{}); err != nil {
		t.Fatal(err)
	}
	wantPrimary(t, a, rune(letters[0]))
}

func wantPrimary(t *testing.T, a *agent, letter rune) {
	t.Helper()
	if v := a.view.Load(); v.EncryptKey() != keyOf(letter) || !v.Encrypted || v.Stats["encrypted"] != "true" {
		t.Errorf("primary key %s, encrypted %t and %s; want key %c", v.EncryptKey(), v.Encrypted, v.Stats["encrypted"], letter)
	}
}

func TestSetKeysWhileDecrypting(t *testing.T) {
	ring := new(memberlist.Keyring)
	go func() { // for the race detector
		for t.Context().Err() == nil {
			decryptPacket(ring, make([]byte, 64))
		}
	}()
	for _, letters := range slices.Repeat([]string{"a", "ab", "ba", "b", "bcde", "be", "fe", "gh"}, 200) {
		var cfg Config
		manage(&cfg, letters)
		err := cfg.loadManagedKeys(ring)
		var got []byte
		for _, key := range ring.GetKeys() {
			got = append(got, key[0])
		}
		if err != nil || string(got) != letters {
			t.Fatalf("keys %s, %v; want %s", got, err, letters)
		}
	}
}

func TestManagedKeysAreTheOnlySource(t *testing.T) {
	cfg := config("a")
	cfg.EncryptKey, cfg.DataDir = "invalid", t.TempDir()
	if err := os.MkdirAll(filepath.Dir(cfg.file("keyring")), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, cfg.file("keyring"), "damaged")
	keys := manage(&cfg, "a")
	a := start(t, cfg)
	keys.sync(t, a, "ba")
	keys.publish("c")
	a.crash(t)
	keys.publish("")
	if _, err := do(t, a, &messages.SyncGossipKeys{}); err == nil {
		t.Error("an empty list of keys was accepted")
	}
	wantPrimary(t, a, 'c')
	if _, err := do(t, a, &messages.ChangeKeyring{Verb: messages.ListKeys}); !errors.Is(err, messages.ErrManagedKeys) {
		t.Errorf("listing the keys: %v", err)
	}
	if got := read(t, cfg.file("keyring")); got != "damaged" {
		t.Errorf("the keyring file was changed to %s", got)
	}
	cfg.DataDir = ""
	if got := startFailure(t, cfg); !strings.Contains(got, "no gossip key") {
		t.Errorf("starting without keys: %s", got)
	}
}

func TestMembersCannotReadOrChangeManagedKeys(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		cfg := configOn(at[0], "managed", "consul")
		manage(&cfg, "ab")
		managed := start(t, cfg)
		var other *agent
		for i, name := range []string{"relay", "other"} {
			cfg = configOn(at[i+1], name, "node")
			cfg.EncryptKey = keyOf('a')
			other = start(t, cfg)
			other.join(t, managed)
		}
		time.Sleep(5 * time.Second)
		operations := map[messages.KeyringVerb]rune{messages.ListKeys: 'b', messages.InstallKey: 'c', messages.UseKey: 'b', messages.RemoveKey: 'b'}
		for relay := range uint8(2) {
			for verb, key := range operations {
				got, err := do(t, other, &messages.ChangeKeyring{Verb: verb, Key: secret.Text(keyOf(key)), RelayFactor: relay})
				if err == nil || got.Messages["managed"] == "" || got.Keys[keyOf('b')] > 0 {
					t.Errorf("%s with relay factor %d: %+v, %v; want a rejection", verb, relay, got, err)
				}
			}
		}
		wantPrimary(t, managed, 'a')
		if log := managed.log.text(); strings.Contains(log, "not enabled") || !strings.Contains(log, "the servers manage") {
			t.Errorf("the log does not explain the rejections:\n%s", log)
		}
	})
}

func TestAgentRejoinsWithCurrentManagedKeys(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		cfg := configOn(at[0], "server", "consul")
		serverKeys := manage(&cfg, "b")
		server := start(t, cfg)
		cfg = configOn(at[1], "client", "node")
		cfg.Join = []string{server.address()}
		keys := manage(&cfg, "ab")
		client := start(t, cfg)
		if _, err := do(t, client, &messages.JoinPool{Addresses: cfg.Join}); err == nil || !strings.Contains(err.Error(), "8300") {
			t.Errorf("joining with an outdated primary key: %v", err)
		}
		for _, current := range []string{"b", "c"} { // the client misses one rotation while it is off, and one while it runs
			serverKeys.sync(t, server, current)
			time.Sleep(65 * time.Second)
			if server.status("client") == messages.MemberAlive {
				t.Errorf("the client is a member without key %s", current)
			}
			keys.sync(t, client, current)
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if there, here := server.status("client"), client.status("server"); there != messages.MemberAlive || here != there {
				t.Errorf("with key %s, the client is %q and the server is %q", current, there, here)
			}
		}
	})
}

func TestManagedKeyMismatchHasItsOwnCause(t *testing.T) {
	t.Parallel()
	cfg := config("server")
	manage(&cfg, "b")
	server, ofServer := startReporting(t, cfg, "")
	cfg = config("client")
	cfg.Tags["role"] = "node"
	manage(&cfg, "a")
	client, ofClient := startReporting(t, cfg, "")
	both := func() string { return ofServer() + ", " + ofClient() }
	reported := realtime.Poll(250*time.Millisecond, time.Minute, func() bool { // the server waits for keyFetchTime
		_, err := do(t, client, &messages.JoinPool{Addresses: []string{server.address()}})
		return err != nil && both() == "gossip-key-outdated 127.0.0.1, gossip-key-outdated"
	})
	if !reported {
		t.Error(both())
	}
}
