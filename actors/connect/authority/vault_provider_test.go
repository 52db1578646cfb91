package authority

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-memdb"
	hraft "github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

// await waits in real time until the CA meets a condition.
func (d *datacenter) await(what string, is func(*connectca.State) bool) {
	d.Helper()
	for timeout := time.After(time.Minute); ; {
		ws := memdb.NewWatchSet()
		d.fsm.View().CARoots(ws)
		if ca := d.ca(); ca.Active() != nil && is(ca) {
			return
		}
		if ws.Watch(timeout) {
			d.Fatalf("%s does not %s: %v", d.name, what, d.log.All())
		}
	}
}

func (d *datacenter) awaitRootOf(primary *datacenter) {
	d.Helper()
	primary.await("have a root", func(*connectca.State) bool { return true })
	d.await("follow", func(ca *connectca.State) bool { return ca.Active().ID == primary.ca().Active().ID })
}

// TestVault starts with Vault in two datacenters, and changes paths and providers. New proxies must always connect to older ones.
func TestVault(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
	secretFile := filepath.Join(t.TempDir(), "secret")
	w.must(os.WriteFile(secretFile, []byte("secret\n"), 0o600))
	dc1 := w.start("dc1", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "root/", "intermediate_pki_path": "one"})
	dc2 := w.start("dc2", "dc1", object{"provider": "vault", "address": v.url, "root_pki_path": "root", "intermediate_pki_path": "two",
		"auth_method": []any{object{"type": "approle", "params": object{"role_id": "r", "secret_id_file_path": secretFile}}},
	})
	dc2.awaitRootOf(dc1)
	before := w.sidecars(nil, dc1, dc2)
	if _, err := dc1.sidecar("server.dc1.consul"); err == nil || !strings.Contains(err.Error(), "must not include the name") {
		t.Errorf("a service with the name of a server: %v", err)
	}

	v.with(func() { v.tokens = map[string]bool{"given": true} }) // the login's token has expired
	before = w.sidecars(before, dc1, dc2)

	w.must(dc2.configure(connectca.Redacted(dc2.ca().Config))) // a stored configuration may keep a file outside the secret directories

	shown := connectca.Redacted(dc1.ca().Config)
	if text := fmt.Sprint(shown.Config); strings.Contains(text, "given") {
		t.Errorf("clients are shown the token: %s", text)
	}
	signer := dc1.ca().Signer()
	if w.must(dc1.configure(shown)); !dc1.ca().Signer().Equal(signer) {
		t.Error("the same configuration has replaced the intermediate certificate")
	}
	shown.Config["RootPKIPath"] = "next"
	for _, config := range []*wire.CAConfiguration{shown, {Provider: "consul"}, {Provider: "vault", Config: object{"Address": v.url, "Token": "given", "RootPKIPath": "last", "IntermediatePKIPath": "one"}}} {
		root := dc1.ca().Active().ID
		if w.must(dc1.configure(config)); dc1.ca().Active().ID == root {
			t.Errorf("%v has not changed the root", config)
		}
		dc2.awaitRootOf(dc1)
		before = w.sidecars(before, dc1, dc2)
	}

	signer = dc1.ca().Signer()
	v.with(func() { delete(v.engines, "one") }) // a Vault operator has removed it
	w.start("dc1", "dc1", nil).await("make another intermediate certificate", func(ca *connectca.State) bool { return !ca.Signer().Equal(signer) })
	w.sidecars(before, dc1, dc2)
	v.with(func() {
		// Three logins are needed. A renewal that meets the expired token at the same time as a signature logs in as well.
		if two := v.engines["two"]; len(two.keys) != 1 || len(two.issuers) != 1 || v.logins < 3 || v.logins > 4 || v.renewed == 0 {
			t.Errorf("Vault has %d keys and %d issuers of dc2, after %d logins and %d renewals", len(two.keys), len(two.issuers), v.logins, v.renewed)
		}
	})
}

// TestVaultKeepsWhatOthersMayUse changes the paths. A restored copy of the cluster may still use each of them.
func TestVaultKeepsWhatOthersMayUse(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.start("dc1", "dc1", nil)
	dc1.awaitRootOf(dc1)
	paths := func(root, intermediate string) *wire.CAConfiguration {
		return &wire.CAConfiguration{Provider: "vault", Config: object{"Address": v.url, "Token": "given", "RootPKIPath": root, "IntermediatePKIPath": intermediate}}
	}
	for _, step := range []struct {
		about  string
		config *wire.CAConfiguration
		want   map[string]int // the number of keys in each path
	}{
		{"the first paths", paths("root", "a"), map[string]int{"a": 1, "root": 1}},
		{"a new root path", paths("root2", "a"), map[string]int{"a": 1, "root": 1, "root2": 1}},
		{"a new intermediate path", paths("root2", "b"), map[string]int{"a": 1, "b": 1, "root": 1, "root2": 1}},
		{"a path with a different issuer", paths("root2", "root"), map[string]int{"a": 1, "b": 1, "root": 2, "root2": 1}},
		{"the built-in provider", &wire.CAConfiguration{Provider: "consul"}, map[string]int{"a": 1, "b": 1, "root": 2, "root2": 1}},
	} {
		w.must(dc1.configure(step.config))
		w.sidecars(nil, dc1)
		keys := map[string]int{}
		v.with(func() {
			for path, e := range v.engines {
				keys[path] = len(e.keys)
			}
		})
		if !maps.Equal(keys, step.want) {
			t.Errorf("after %s, Vault has %v, want %v", step.about, keys, step.want)
		}
	}
}

func TestVaultPathIsMountedAgain(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.start("dc1", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "root", "intermediate_pki_path": "one"})
	dc1.awaitRootOf(dc1)
	signer := dc1.ca().Signer()
	v.with(func() { delete(v.engines, "one") })
	w.must(dispatch.Do(t.Context(), dc1.access(), dispatch.ConnectCAStatus, &wire.DCSpecificRequest{Datacenter: "dc1"}, new(wire.CAStatus))) // checks Vault
	dc1.await("get a new intermediate certificate", func(ca *connectca.State) bool { return !ca.Signer().Equal(signer) })
	w.sidecars(nil, dc1)
}

// TestVaultRejectsSettings checks the errors for unusable settings. The CA must stay unchanged.
func TestVaultRejectsSettings(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.start("dc1", "dc1", nil)
	index := dc1.index.Load()
	for want, change := range map[string]object{
		"must provide a Vault token":                {"Token": nil},
		"but not both":                              {"AuthMethod": object{"Type": "cert"}},
		"set RootPKIPath":                           {"RootPKIPath": ""},
		"must differ":                               {"RootPKIPath": "one/"},
		"has no namespaces":                         {"RootPKIPath": "one", "RootPKINamespace": "a"},
		"expected a Vault URL":                      {"Address": "127.0.0.1:8200"},
		"read Vault's CA certificates":              {"CAFile": filepath.Join(t.TempDir(), "none")},
		`auth method "aws" is not supported`:        {"Token": nil, "AuthMethod": object{"Type": "aws"}},
		`needs "role" in its Params`:                {"Token": nil, "AuthMethod": object{"Type": "jwt", "Params": object{"jwt": "j"}}},
		"connect.vault_secret_dirs":                 {"Token": nil, "AuthMethod": object{"Type": "jwt", "Params": object{"role": "r", "path": "/etc/hosts"}}},
		"lookup-self with 403: permission denied":   {"Token": "wrong"},
		"approle/login with 403: permission denied": {"Token": nil, "AuthMethod": object{"Type": "approle", "Params": object{"role_id": "r"}}},
	} {
		settings := object{"Address": v.url, "Token": "given", "RootPKIPath": "root", "IntermediatePKIPath": "one"}
		for key, value := range change {
			settings[key] = value
		}
		if err := dc1.configure(&wire.CAConfiguration{Provider: "vault", Config: settings}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if dc1.index.Load() != index {
		t.Error("a configuration that was refused has changed the state")
	}
}

// TestVaultStatus checks the status and the value of the metric while Vault cannot sign.
func TestVaultStatus(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.start("dc1", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "root", "intermediate_pki_path": "one"})
	dc1.awaitRootOf(dc1)
	expect := func(when, want string) {
		t.Helper()
		var status wire.CAStatus
		w.must(dispatch.Do(t.Context(), dc1.access(), dispatch.ConnectCAStatus, &wire.DCSpecificRequest{Datacenter: "dc1"}, &status))
		if failing := want != ""; !strings.Contains(status.Error, want) || failing != (status.Error != "") || failing != dc1.published.Load().Failing {
			t.Errorf("%s: status %q and %+v, want %q", when, status.Error, dc1.published.Load(), want)
		}
	}
	expect("at first", "")

	v.with(func() { v.tokens["given"] = false })
	expect("with a revoked token", "lookup-self with 403")
	v.with(func() { v.tokens["given"] = true })
	expect("with a valid token", "")

	fails := func(names ...string) {
		t.Helper()
		if _, err := dc1.sidecar(names...); err == nil {
			t.Fatal("Vault has signed")
		}
	}
	for _, status := range []int{http.StatusBadRequest, http.StatusForbidden} {
		v.reject("sign/", status)
		fails()
		if !realtime.Poll(time.Millisecond, vaultCheckInterval/2, func() bool { return dc1.published.Load().Failing }) {
			t.Errorf("status %d has not started a check", status)
		}
		expect("after a failed signature", "could not be signed")
		v.reject("", 0)
		expect("once Vault works again", "")
	}

	v.reject("sign/", http.StatusTooManyRequests)
	fails()
	expect("at a rate limit", "")

	v.with(func() {
		v.refuse = func(_ string, in *mockRequest) int {
			if in.CSR != "" && len(got(x509.ParseCertificateRequest(derOf(in.CSR))).DNSNames) > 0 {
				return http.StatusBadRequest
			}
			return 0
		}
	})
	fails("web.example.com")
	expect("after an invalid CSR", "")

	v.with(func() { v.engines["one"].role = 0 })
	expect("after the role was deleted", "")
	w.sidecars(nil, dc1)
}

// TestIsolatedLeaderLeavesVaultAlone starts a leader on a state from other servers, as in the rehearsal of a restore.
func TestIsolatedLeaderLeavesVaultAlone(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.start("dc1", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "root", "intermediate_pki_path": "one"})
	dc1.awaitRootOf(dc1)
	shown := connectca.Redacted(dc1.ca().Config)
	w.must(dc1.configure(shown)) // it runs after the leader's earlier tasks
	dc1.stop()
	entry, err := wire.Encode(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: state.Isolation(dc1.index.Load()).Entry()})
	w.must(err)
	dc1.fsm.Apply(&hraft.Log{Index: dc1.index.Add(1), Data: entry})
	v.with(func() { delete(v.engines, "one") }) // an active leader repairs this

	signer := dc1.ca().Signer()
	w.start("dc1", "dc1", nil)
	_, signErr := dc1.sidecar()
	for _, err := range []error{signErr, dc1.configure(shown), dc1.configure(&wire.CAConfiguration{Provider: "consul"})} {
		if !errors.Is(err, endpoint.ErrIsolated) {
			t.Errorf("%v, want the error of an isolated state", err)
		}
	}
	var status wire.CAStatus // it waits for the periodic task
	w.must(dispatch.Do(t.Context(), dc1.access(), dispatch.ConnectCAStatus, &wire.DCSpecificRequest{Datacenter: "dc1"}, &status))
	if !strings.Contains(status.Error, "`consul snapshot activate`, but not in a rehearsal") {
		t.Errorf("the status is %q, want the remedy", status.Error)
	}
	v.with(func() {
		if v.engines["one"] != nil {
			t.Error("the isolated leader has written to Vault")
		}
	})

	w.must(dc1.access().Invoke(t.Context(), &endpoint.SnapshotActivate, &wire.SnapshotActivateRequest{}, new(wire.SnapshotIsolation)))
	dc1.await("use Vault after the activation", func(ca *connectca.State) bool { return !ca.Signer().Equal(signer) })
	w.sidecars(nil, dc1)
}
