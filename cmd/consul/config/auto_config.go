package config

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// AutoConfig has the settings with which a new client agent gets its configuration from the servers, and those with which a
// server decides who gets one.
type AutoConfig struct {
	Enabled         bool        `config:"enabled"`
	IntroToken      secret.Text `config:"intro_token"` // also from the environment
	IntroTokenFile  string      `config:"intro_token_file"`
	ServerAddresses []string    `config:"server_addresses" secret:"text"` // host, host:port, or a query to a cloud provider
	// What the certificate of this agent is for, besides localhost.
	Names     []string `config:"dns_sans"`
	Addresses []string `config:"ip_sans"`

	Authorization AutoConfigAuthorization `config:"authorization"`
}

// AutoConfigAuthorization says which JWTs prove that a client agent belongs to the cluster.
type AutoConfigAuthorization struct {
	Enabled bool             `config:"enabled"`
	Static  AutoConfigStatic `config:"static"`
}

// AutoConfigStatic has the settings of an auth method for JWTs, and what the claims must say.
type AutoConfigStatic struct {
	ClaimAssertions []string `config:"claim_assertions"`

	SupportedAlgs       []string          `config:"jwt_supported_algs"`
	BoundAudiences      []string          `config:"bound_audiences"`
	ClaimMappings       map[string]string `config:"claim_mappings"`
	ListClaimMappings   map[string]string `config:"list_claim_mappings"`
	OIDCDiscoveryURL    secret.URL        `config:"oidc_discovery_url"`
	OIDCDiscoveryCACert string            `config:"oidc_discovery_ca_cert"`
	JWKSURL             secret.URL        `config:"jwks_url"`
	JWKSCACert          string            `config:"jwks_ca_cert"`
	PublicKeys          []string          `config:"jwt_validation_pub_keys"`
	BoundIssuer         string            `config:"bound_issuer"`
	ExpirationLeeway    time.Duration     `config:"expiration_leeway"`
	NotBeforeLeeway     time.Duration     `config:"not_before_leeway"`
	ClockSkewLeeway     time.Duration     `config:"clock_skew_leeway"`
}

// Method returns the settings as an auth method.
func (s *AutoConfigStatic) Method() *wire.ACLAuthMethod {
	return &wire.ACLAuthMethod{Name: "auto_config.authorization.static", Type: "jwt", Config: map[string]any{
		"JWTSupportedAlgs": s.SupportedAlgs, "BoundAudiences": s.BoundAudiences,
		"ClaimMappings": s.ClaimMappings, "ListClaimMappings": s.ListClaimMappings,
		"OIDCDiscoveryURL": s.OIDCDiscoveryURL.Reveal(), "OIDCDiscoveryCACert": s.OIDCDiscoveryCACert,
		"JWKSURL": s.JWKSURL.Reveal(), "JWKSCACert": s.JWKSCACert,
		"JWTValidationPubKeys": s.PublicKeys, "BoundIssuer": s.BoundIssuer,
		"ExpirationLeeway": s.ExpirationLeeway, "NotBeforeLeeway": s.NotBeforeLeeway, "ClockSkewLeeway": s.ClockSkewLeeway,
	}}
}

// introTokenVariable is the environment variable that replaces auto_config.intro_token.
const introTokenVariable = "CONSUL_INTRO_TOKEN"

// Errors that begin with Consul's exact text.
var (
	errAutoConfigServer   = errors.New("auto_config.enabled cannot be set to true for server agents.")
	errAutoConfigTwice    = errors.New("both auto_encrypt.tls and auto_config.enabled cannot be set to true.")
	errAutoConfigPlain    = errors.New("auto_config.enabled cannot be set without configuring TLS for server communications: set tls.internal_rpc.verify_outgoing and ca_file, or set them in tls.defaults")
	errAutoConfigToken    = errors.New("One of auto_config.intro_token, auto_config.intro_token_file or the CONSUL_INTRO_TOKEN environment variable must be set to enable auto_config")
	errAutoConfigNobody   = errors.New("auto_config.enabled is set without providing a list of addresses: set auto_config.server_addresses")
	errAuthorizeAsClient  = errors.New("auto_config.authorization.enabled cannot be set to true for client agents")
	errAuthorizePlain     = errors.New("auto_config.authorization.enabled cannot be set without providing a TLS certificate for the server: set tls.internal_rpc.cert_file and key_file, or set them in tls.defaults")
	errAuthorizeSecondary = errors.New("Enabling auto-config authorization (auto_config.authorization.enabled) in non primary datacenters with ACLs enabled (acl.enabled) requires also enabling ACL token replication (acl.enable_token_replication)")
)

func (r *resolver) autoConfig() {
	a := &r.AutoConfig
	r.certificateAddresses("auto_config.ip_sans", a.Addresses)
	if token := r.host.Getenv(introTokenVariable); token != "" {
		a.IntroToken = secret.Text(token)
	} else if a.Enabled {
		r.rejectVariable("auto_config.intro_token", a.IntroToken.Reveal())
	}
	if a.Enabled && !r.Secure { // see rejectWeakening
		for _, c := range []struct {
			wrong bool
			err   error
		}{
			{r.Server, errAutoConfigServer},
			{r.TLS.AutoEncrypt.Request, errAutoConfigTwice},
			{!r.TLS.RPC.VerifyOutgoing && !r.TLS.RPC.VerifyServerHostname, errAutoConfigPlain},
			{a.IntroToken == "" && a.IntroTokenFile == "", errAutoConfigToken},
			{len(a.ServerAddresses) == 0, errAutoConfigNobody},
		} {
			if c.wrong {
				r.badAsConsul(c.err)
			}
		}
	}
	if a.Authorization.Enabled {
		switch {
		case !r.Server:
			r.badAsConsul(errAuthorizeAsClient)
		case r.TLS.RPC.CertFile == "" && !r.Secure:
			r.badAsConsul(errAuthorizePlain)
		case r.ACL.Enabled && r.PrimaryDatacenter != r.Datacenter && !r.ACL.ReplicateTokens:
			r.badAsConsul(errAuthorizeSecondary)
		}
		r.Connect.Enabled = true // the authority of the mesh signs the certificates
	}
}

// TLSInForce returns the settings for TLS that the agent works with. With auto_config, the servers issue its certificate, too.
func (r *Runtime) TLSInForce() messages.TLSConfig {
	t, a := r.TLS, r.AutoConfig
	t.AutoEncrypt.Introduce = a.Authorization.Enabled
	if a.Enabled {
		t.AutoEncrypt.Request, t.AutoEncrypt.Names, t.AutoEncrypt.Addresses = true, a.Names, a.Addresses
	}
	return t
}

// given is the name of the source of the settings that the servers give to a client agent. They are kept in a file of this
// name.
const given = "auto-config.json"

// addGiven adds the settings that the servers have given to this client agent. Those of the user override them.
func (m *merger) addGiven(c *wire.AgentConfig) error {
	set := map[string]any{}
	put := func(path string, value any) {
		if value != "" && value != nil {
			set[path] = value
		}
	}
	put("datacenter", c.Datacenter)
	put("primary_datacenter", c.PrimaryDatacenter)
	put("node_name", c.NodeName)
	if a := c.ACL; a != nil {
		own := map[string]any{"enable_key_list_policy": a.EnableKeyListPolicy}
		// The agent keeps this response for good, so it inherits permissive settings instead: the servers may become stricter.
		if a.Enabled {
			own["enabled"] = true
		}
		if a.Enabled && a.DefaultPolicy == "deny" {
			own["default_policy"] = a.DefaultPolicy
		}
		for key, text := range map[string]string{
			"policy_ttl": a.PolicyTTL, "role_ttl": a.RoleTTL, "token_ttl": a.TokenTTL, "down_policy": a.DownPolicy,
		} {
			if text != "" {
				own[key] = text
			}
		}
		if a.Tokens != nil && a.Tokens.Agent != "" {
			own["tokens"] = map[string]any{"agent": a.Tokens.Agent}
		}
		put("acl", own)
	}
	if g := c.Gossip; g != nil {
		set["retry_join"] = append([]string{}, g.RetryJoinLAN...)
		if e := g.Encryption; e != nil && e.Key != "" {
			set["encrypt"], set["encrypt_verify_incoming"], set["encrypt_verify_outgoing"] = e.Key, e.VerifyIncoming, e.VerifyOutgoing
		}
	}
	if t := c.TLS; t != nil {
		all := map[string]any{"verify_outgoing": t.VerifyOutgoing}
		if t.CipherSuites != "" {
			all["tls_cipher_suites"] = t.CipherSuites
		}
		if t.MinVersion != "" {
			all["tls_min_version"] = t.MinVersion
		}
		put("tls", map[string]any{"defaults": all, "internal_rpc": map[string]any{"verify_server_hostname": t.VerifyServerHostname}})
	}
	text, err := json.MarshalIndent(set, "", "  ")
	if err != nil {
		return err
	}
	m.addSource(given, formatJSON, text)
	return nil
}
