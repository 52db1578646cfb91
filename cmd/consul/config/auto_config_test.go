package config

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestAutoConfigNeeds checks which settings auto_config does not go without.
func TestAutoConfigNeeds(t *testing.T) {
	const (
		client = `auto_config { enabled = true intro_token = "x" server_addresses = ["s"] }`
		tls    = `tls { defaults { ca_file = "ca" verify_outgoing = true } }`
		server = `server = true auto_config { authorization { enabled = true static { jwks_url = "x" } } }`
		cert   = `tls { internal_rpc { cert_file = "c" key_file = "k" } }`
	)
	for _, tt := range []struct{ name, hcl, env, want string }{
		{"client", client + tls, "", ""},
		{"token_of_environment", `auto_config { enabled = true server_addresses = ["s"] }` + tls, "x", ""},
		{"token_in_file", `auto_config { enabled = true intro_token_file = "f" server_addresses = ["s"] }` + tls, "", ""},
		{"no_tls", client, "", errAutoConfigPlain.Error()},
		{"as_server", client + tls + "server = true", "", errAutoConfigServer.Error()},
		{"with_auto_encrypt", client + tls + "auto_encrypt { tls = true }", "", errAutoConfigTwice.Error()},
		{"no_token", `auto_config { enabled = true server_addresses = ["s"] }` + tls, "", errAutoConfigToken.Error()},
		{"no_servers", `auto_config { enabled = true intro_token = "x" }` + tls, "", errAutoConfigNobody.Error()},
		{"no_address", client + tls + `auto_config { ip_sans = ["x"] }`, "", `auto_config.ip_sans has "x". Must be IP addresses`},
		{"authorization", server + cert, "", ""},
		{"authorization_by_a_client", server + cert + "server = false", "", errAuthorizeAsClient.Error()},
		{"authorization_without_tls", server, "", errAuthorizePlain.Error()},
		{"authorization_without_copies", server + cert + `primary_datacenter = "dc0" acl { enabled = true, default_policy = "deny" }`, "", errAuthorizeSecondary.Error()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := args(t, "-data-dir", "d", "-hcl", tt.hcl)
			a.Host.Getenv = func(string) string { return tt.env }
			_, _, err := Load(a)
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
		})
	}
}

// TestGivenSettings loads what the servers give to a client. The settings of the user override them; lists are added up.
func TestGivenSettings(t *testing.T) {
	a := args(t, "-data-dir", "d", "-retry-join", "own", "-hcl", `node_name = "n" acl { down_policy = "deny" } tls { defaults { ca_file = "ca" verify_outgoing = true } }`)
	a.Given = &wire.AgentConfig{
		Datacenter: "east", PrimaryDatacenter: "west", NodeName: "other",
		ACL:    &wire.AgentACL{Enabled: true, PolicyTTL: "10s", DownPolicy: "allow", DefaultPolicy: "deny", Tokens: &wire.OwnACLToken{Agent: "t"}},
		Gossip: &wire.AgentGossip{Encryption: &wire.AgentGossipKey{Key: "pUqJrVyVRj5jsiYEkM/tFQ==", VerifyOutgoing: true}, RetryJoinLAN: []string{"10.0.0.1:8301"}},
		TLS:    &wire.AgentTLSRule{VerifyServerHostname: true, MinVersion: "tls13"},
	}
	rt, warnings, err := Load(a)
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	for what, ok := range map[string]bool{
		"datacenter":  rt.Datacenter == "east" && rt.PrimaryDatacenter == "west",
		"node name":   rt.NodeName == "n",
		"acl":         rt.ACL.Enabled && rt.ACL.PolicyTTL.String() == "10s" && rt.ACL.DefaultPolicy == "deny" && rt.ACL.AgentToken == "t",
		"own value":   rt.ACL.DownPolicy == "deny" && rt.TLS.RPC.VerifyOutgoing,
		"tls":         rt.TLS.RPC.VerifyServerHostname && rt.TLS.HTTPS.MinVersion == "TLSv1_3",
		"gossip key":  rt.EncryptKey != "" && rt.EncryptVerifyOutgoing && !rt.EncryptVerifyIncoming,
		"both joined": strings.Join(rt.RetryJoin, " ") == "10.0.0.1:8301 own",
		"the origin":  strings.HasPrefix(rt.Origin("datacenter"), given),
	} {
		if !ok {
			t.Errorf("%s is wrong", what)
		}
	}
}
