package endpoint

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// The RPC methods of an OIDC login. actors/lib/request/dispatch implements them, because they call the provider.
const (
	ACLOIDCAuthURLMethod  = "ACL.OIDCAuthURL"
	ACLOIDCCallbackMethod = "ACL.OIDCCallback"
)

// ACLOIDCMethods lists the names of the OIDC auth methods. It needs no permission, because users choose one before they have a token.
var ACLOIDCMethods = Read[wire.DCSpecificRequest, wire.ACLOIDCMethodsResponse]{"ACL.OIDCMethods", AnyDC, aclOIDCMethods}

func aclOIDCMethods(env *Env, _ *wire.DCSpecificRequest, reply *wire.ACLOIDCMethodsResponse) error {
	if err := env.mayLogins(acl.Anyone); err != nil {
		return err
	}
	index, methods := env.View.ACLAuthMethods(env.Watch)
	reply.Index = index
	for _, m := range methods {
		if m.Type == authmethod.TypeOIDC {
			reply.Methods = append(reply.Methods, wire.ACLOIDCMethod{Name: m.Name, DisplayName: m.DisplayName})
		}
	}
	return nil
}

// hideClientCredentials hides an OIDC client's secret or private key from callers without acl:write, like the secrets of tokens.
// Other callers get the configuration unchanged, because Terraform compares it with its own.
func hideClientCredentials(env *Env, m *wire.ACLAuthMethod) *wire.ACLAuthMethod {
	if m.Type != authmethod.TypeOIDC || env.allows(acl.ACLWrite) {
		return m
	}
	hidden := *m
	hidden.Config = maps.Clone(m.Config)
	for key, value := range hidden.Config {
		switch {
		case value == nil || value == "":
		case keyname.Equal(key, "OIDCClientSecret"):
			hidden.Config[key] = wire.ACLHiddenSecret
		case keyname.Equal(key, "OIDCClientAssertion"):
			hidden.Config[key] = map[string]any{"PrivateKey": map[string]any{"PemKey": wire.ACLHiddenSecret}}
		}
	}
	return &hidden
}

// admitOIDCMethod rejects a configuration with hidden credentials, which would overwrite the real ones. It also rejects a new auth
// method while an older server would show its credentials. An existing one can still be changed, for example to replace its secret.
func admitOIDCMethod(env *Env, m *wire.ACLAuthMethod) error {
	if m.Type != authmethod.TypeOIDC {
		return nil
	}
	for key, value := range m.Config {
		if isHidden(value) {
			return fmt.Errorf("Invalid Auth Method: %s contains the placeholder %s; send the real value, which a token with acl:write can read",
				key, wire.ACLHiddenSecret)
		}
	}
	if env.View.ACLAuthMethod(nil, m.Name) != nil {
		return nil
	}
	return env.requireSupport(`an auth method of type "oidc"`, noConsulRelease)
}

// isHidden reports whether a configuration value is, or contains, the placeholder for a secret.
func isHidden(value any) bool {
	if fields, ok := value.(map[string]any); ok {
		return slices.ContainsFunc(slices.Collect(maps.Values(fields)), isHidden)
	}
	return value == wire.ACLHiddenSecret
}

// Finished logins are recorded in the system metadata, which older servers and Consul store without interpreting it. The records are
// spread over 1,024 keys, each with a list of NONCE:EXPIRY. A write drops its list's old records, so no cleanup job is needed.
const (
	usedStatesPrefix = "oidc-used-states/"
	// maxUsedStates limits the records under one key.
	maxUsedStates = 64
)

// UsedStatesKey returns the system metadata key that records a login.
func UsedStatesKey(p *oidcstate.Login) string { return usedStatesPrefix + p.Nonce[:2] }

// CheckStateUnused returns an error if a login has already finished.
func CheckStateUnused(env *Env, p *oidcstate.Login) error {
	if hasNonce(env, UsedStatesKey(p), p.Nonce) {
		return fmt.Errorf("%w: this state and its code have already been used; log in again", wire.ErrOIDCRejected)
	}
	return nil
}

// ACLOIDCUseState records that a login has finished. The caller must hold the lock on its UsedStatesKey.
func ACLOIDCUseState(p *oidcstate.Login) *Change[wire.ACLOIDCCallbackRequest, wire.SystemMetadataRequest, wire.ACLToken] {
	return &Change[wire.ACLOIDCCallbackRequest, wire.SystemMetadataRequest, wire.ACLToken]{
		ACLOIDCCallbackMethod, AnyDC, wire.SystemMetadataRequestType,
		func(env *Env, _ *wire.ACLOIDCCallbackRequest, _ *wire.ACLToken) (*wire.SystemMetadataRequest, error) {
			return prepareUsedState(env, p)
		},
		resultErr[wire.ACLToken],
	}
}

func prepareUsedState(env *Env, p *oidcstate.Login) (*wire.SystemMetadataRequest, error) {
	if err := CheckStateUnused(env, p); err != nil {
		return nil, err
	}
	return addNonce(env, UsedStatesKey(p), p.Nonce, p.Expires, "OIDC logins")
}

func hasNonce(env *Env, key, nonce string) bool {
	return strings.Contains(env.View.SystemMetadata(env.Watch, key), nonce+":")
}

// addNonce returns the write that adds a record to the list under a key. events names the records in the error for a full list.
func addNonce(env *Env, key, nonce string, until int64, events string) (*wire.SystemMetadataRequest, error) {
	oldest := env.Now.Add(-oidcstate.Lifetime).Unix() // a record outlives its state, because the next leader's clock may be behind
	records := []string{fmt.Sprint(nonce, ":", until)}
	for record := range strings.FieldsSeq(env.View.SystemMetadata(nil, key)) {
		_, text, _ := strings.Cut(record, ":")
		if expires, err := strconv.ParseInt(text, 10, 64); err == nil && expires > oldest {
			records = append(records, record)
		}
	}
	if len(records) > maxUsedStates {
		return nil, fmt.Errorf("too many recent %s: %w", events, messages.ErrOverloaded)
	}
	return &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: key, Value: strings.Join(records, " ")}}, nil
}
