package tokens

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/actor-consul/consul/messages"
)

// state has the tokens by their origin. It is never changed; with returns a new one.
type state struct {
	configured map[messages.TokenUse]string
	set        map[messages.TokenUse]setToken
	managed    map[messages.TokenUse]string // from the leader of a secure cluster; they take precedence
}

// setToken is a token that was set over HTTP.
type setToken struct {
	secret string // empty: the token was removed
	// instead is the digest of the configured token that this one replaces. If the
	// configuration has another token now, that one is newer. Empty: unknown.
	instead string
}

// with returns the state after a token was set over HTTP.
func (s state) with(use messages.TokenUse, secret string) state {
	set := maps.Clone(s.set)
	if set == nil {
		set = map[messages.TokenUse]setToken{}
	}
	set[use] = setToken{secret, digest(s.configured[use])}
	return state{s.configured, set, s.managed}
}

// secret returns the token in force for a use, and whether it was set over HTTP.
func (s state) secret(use messages.TokenUse) (secret string, overHTTP bool) {
	t, ok := s.set[use]
	configured := s.configured[use]
	if !ok || configured != "" && t.instead != "" && t.instead != digest(configured) {
		return configured, false
	}
	return t.secret, true
}

// tokens returns all tokens in force.
func (s state) tokens() *messages.AgentTokens {
	secrets := map[messages.TokenUse]string{}
	for _, use := range messages.TokenUses {
		secrets[use], _ = s.secret(use)
	}
	maps.Copy(secrets, s.managed)
	return messages.NewAgentTokens(secrets)
}

// conflicts returns, for each use with two different tokens, a line that says which of them is
// in force.
func (s state) conflicts() (lines []string) {
	for _, use := range messages.TokenUses {
		t, ok := s.set[use]
		if configured := s.configured[use]; !ok || configured == "" || configured == t.secret {
			continue
		}
		line := "the configuration has a newer \"%s\" token than the one set through the HTTP API; using the configured token"
		if _, overHTTP := s.secret(use); overHTTP {
			line = "using the \"%s\" token set through the HTTP API instead of the configured one; " +
				"to use that one, set an empty token with `consul acl set-agent-token`, and restart the agent"
		}
		lines = append(lines, fmt.Sprintf(line, use))
	}
	return lines
}

// digest identifies a configured token in the file, without its secret. The digest of the empty
// secret is not empty.
func digest(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:8])
}

// tokenFile is the content of the file with the persisted tokens. Consul reads and writes the
// same keys, but for Instead.
type tokenFile struct {
	Agent         string                       `json:"agent,omitempty"`
	AgentMaster   string                       `json:"agent_master,omitempty"` // Consul before 1.11
	AgentRecovery string                       `json:"agent_recovery,omitempty"`
	Default       string                       `json:"default,omitempty"`
	Replication   string                       `json:"replication,omitempty"`
	Definitions   string                       `json:"config_file_service_registration,omitempty"`
	DNS           string                       `json:"dns,omitempty"`
	Instead       map[messages.TokenUse]string `json:"instead_of,omitempty"` // setToken.instead
}

// fields returns pointers to the tokens in the file.
func (f *tokenFile) fields() map[messages.TokenUse]*string {
	return map[messages.TokenUse]*string{
		messages.TokenForAgent: &f.Agent, messages.TokenForRecovery: &f.AgentRecovery, messages.TokenForRequests: &f.Default,
		messages.TokenForReplication: &f.Replication, messages.TokenForDefinitions: &f.Definitions, messages.TokenForDNS: &f.DNS,
	}
}

// encode returns the tokens that were set over HTTP as the content of the file.
func (s state) encode() ([]byte, error) {
	f := tokenFile{Instead: map[messages.TokenUse]string{}}
	for use, field := range f.fields() {
		if t := s.set[use]; t.secret != "" {
			*field, f.Instead[use] = t.secret, t.instead
		}
	}
	return json.Marshal(&f)
}

// decode returns the tokens of a file.
func decode(text []byte) (map[messages.TokenUse]setToken, error) {
	var f tokenFile
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, err
	}
	if f.AgentRecovery == "" {
		f.AgentRecovery = f.AgentMaster
	}
	set := map[messages.TokenUse]setToken{}
	for use, field := range f.fields() {
		if *field != "" {
			set[use] = setToken{*field, f.Instead[use]}
		}
	}
	return set, nil
}
