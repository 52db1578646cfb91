package endpoint

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestUsedStatesAreBounded fills one key with records, and checks that none is dropped while its state could still be accepted.
func TestUsedStatesAreBounded(t *testing.T) {
	store, began := state.NewStore(), time.Now()
	use := func(login int, after time.Duration) error {
		pending := &oidcstate.Login{Nonce: fmt.Sprintf("AA%04d", login), Expires: began.Add(oidcstate.Lifetime).Unix()}
		entry, err := prepareUsedState(&Env{View: store.View(), Now: began.Add(after)}, pending)
		if err != nil {
			return err
		}
		write(t, store, func(tx *state.Tx) error { return tx.SystemMetadataApply(entry) })
		return nil
	}
	for login := range maxUsedStates {
		if err := use(login, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := use(0, 0); !errors.Is(err, wire.ErrOIDCRejected) {
		t.Errorf("a second use: %v", err)
	}
	if err := use(maxUsedStates, oidcstate.Lifetime+time.Minute); !errors.Is(err, messages.ErrOverloaded) {
		t.Errorf("beyond the limit: %v", err)
	}
	if err := use(maxUsedStates, 2*oidcstate.Lifetime); err != nil {
		t.Errorf("after the records have expired: %v", err)
	}
}

// oidcMethod returns an auth method whose client has one credential.
func oidcMethod(key string, credential any) *wire.ACLAuthMethod {
	return &wire.ACLAuthMethod{Name: "staff", Type: "oidc", MaxTokenTTL: MinTokenTTL, Config: map[string]any{
		"OIDCDiscoveryURL": "https://issuer.example", "OIDCClientID": "consul", "AllowedRedirectURIs": []string{"https://ui.example"}, key: credential,
	}}
}

func prepareMethod(env *Env, m *wire.ACLAuthMethod) (*wire.ACLAuthMethodBatchSet, error) {
	return prepareACLAuthMethod(env, &wire.ACLAuthMethodSetRequest{AuthMethod: *m}, new(wire.ACLAuthMethod))
}

func TestHiddenCredentialsCannotBeWrittenBack(t *testing.T) {
	s := state.NewStore()
	for _, key := range []string{"OIDCClientSecret", "oidcclientsecret", "OIDCClientAssertion"} {
		read := hideClientCredentials(aclEnv(s, acl.Read), oidcMethod(key, "s3cret"))
		if _, err := prepareMethod(clusterEnv(s, ""), read); !strings.Contains(fmt.Sprint(err), key+" contains the placeholder <hidden>") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestNewOIDCMethodWaitsForOlderServers(t *testing.T) {
	s, m := state.NewStore(), oidcMethod("OIDCClientSecret", "s3cret")
	_, err := prepareMethod(clusterEnv(s, "old"), m)
	errorIs(t, err, `an auth method of type "oidc" cannot be used until every server of this datacenter supports it; upgrade or remove the server "old"`)
	entry, err := prepareMethod(clusterEnv(s, ""), m)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s, func(tx *state.Tx) error { return tx.ACLAuthMethodSet(entry) })
	_, err = prepareMethod(clusterEnv(s, "old"), oidcMethod("OIDCClientSecret", "replaced"))
	errorIs(t, err, "")
}

func TestEmptyUnsupportedKeysAreNotStored(t *testing.T) {
	m := oidcMethod("OIDCClientSecret", "s3cret")
	m.Config["oidcclientusepkce"] = false
	want := fmt.Sprint(m.Config)
	m.Config["OIDCLogoutURL"], m.Config["OIDCPostLogoutRedirectURIs"] = "", nil
	entry, err := prepareMethod(clusterEnv(state.NewStore(), ""), m)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "the configuration", fmt.Sprint(entry.AuthMethods[0].Config), want)
}
