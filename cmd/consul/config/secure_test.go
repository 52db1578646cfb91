package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
)

func TestSecureDefaults(t *testing.T) {
	s, c := load(t, server("-secure", "-bootstrap")...), load(t, client("-join-token-file=$CREDENTIALS_DIRECTORY/missing")...)
	for _, r := range []*Runtime{s, c} {
		for name, ok := range map[string]bool{
			"ACLs":        r.ACL.Enabled && r.ACL.DefaultPolicy == "deny",
			"TLS":         r.TLS.Managed && r.TLS.GRPCAutoCert && r.TLS.RPC.VerifyIncoming && r.TLS.RPC.VerifyOutgoing && r.TLS.RPC.VerifyServerHostname,
			"guards":      r.Connect.GuardEnvoyOverrides && r.Connect.GuardSharedRouting,
			"ports":       len(r.RPCListeners) == 0 && !r.WAN.Bind.IsValid() && (len(r.HTTPSListeners) > 0) == r.Server,
			"UI":          r.UI.Enabled == r.Server && !r.TLS.HTTPS.VerifyIncoming,
			"rate limits": r.Limits.Requests == load(t, client()...).Limits.Requests,
			"audit log":   r.AuditFile.RotateBytes*int64(r.AuditFile.RotateFiles+1) == 128<<20,
			"certificate": r.AgentCA.CertTTL == enroll.MaxCertTTL,
		} {
			if !ok {
				t.Errorf("server=%t: wrong defaults: %s", r.Server, name)
			}
		}
	}
	own := load(t, server("-secure", "-ui-dir=ui", "-hcl", `audit { sink "own" { path = "own.json" } }
		tls { https { cert_file = "c", key_file = "k" } }
		auto_encrypt { allow_tls = true }
		auto_config { authorization { enabled = true } }`)...)
	if f := own.AuditFile; f.Path != "own.json" || f.RotateBytes != 0 {
		t.Errorf("the user's audit sink became %+v", f)
	}
}

func TestSecureHTTPSAddresses(t *testing.T) {
	for flag, want := range map[string]string{
		"-bind=10.1.10.38": "[127.0.0.1:8501 10.1.10.38:8501]", "-bind=127.0.0.1": "[127.0.0.1:8501]", "-bind=0.0.0.0": "[0.0.0.0:8501]",
		"-client=0.0.0.0": "[0.0.0.0:8501]", "-https-port=-1": "[]", `-hcl=addresses { https = "::1" }`: "[[::1]:8501]",
	} {
		if got := fmt.Sprint(tcpAddrs(load(t, server("-secure", "-advertise=10.1.10.38", flag)...).HTTPSListeners)); got != want {
			t.Errorf("%s: %s, want %s", flag, got, want)
		}
	}
}

func TestSecureRejects(t *testing.T) {
	for _, tt := range [][2]string{
		{`data_dir = ""`, "start it with -data-dir"},
		{`secure = false, join_token_file = "t"`, "secure cannot be false"},
		{`join_token_file = "consul-join-1.eyJpZCI"`, "must be a path"},
		{`acl { enabled = false }`, "acl.enabled cannot be false"},
		{`acl { default_policy = "Allow" }`, "default_policy cannot"},
		{`acl { down_policy = "allow" }`, "down_policy cannot"},
		{`encrypt_verify_incoming = false`, "cannot be false"},
		{`encrypt_verify_outgoing = false`, "cannot be false"},
		{`verify_incoming = false`, "cannot be false"},
		{`tls { defaults { verify_outgoing = false } }`, "cannot be false"},
		{`tls { internal_rpc { verify_server_hostname = false } }`, "cannot be false"},
		{`ca_file = "ca"`, "tls.defaults.ca_file cannot be set"},
		{`tls { internal_rpc { cert_file = "c" } }`, "cert_file cannot be set"},
		{`server = false, auto_encrypt { tls = true }`, "auto_encrypt.tls cannot be set"},
		{`server = false, auto_config { enabled = true }`, "auto_config.enabled cannot be set on a secure"},
		{`datacenter = "a", primary_datacenter = "b"`, "use cluster peering"},
		{`ports { serf_wan = 8302 }`, "use cluster peering"},
		{`retry_join_wan = ["a"]`, "use cluster peering"},
		{`connect { enable_mesh_gateway_wan_federation = true }`, "use cluster peering"},
		{`agent_ca { cert_ttl = "4s" }`, "Must be between"},
		{`agent_ca { cert_ttl = "721h" }`, "Must be between"},
		{`agent_ca { cert_names = ["*.example.com"] }`, "without wildcards"},
		{`agent_ca { key_file = "k" }`, "set both"},
		{`node_name = "a b"`, "with -node"},
	} {
		if got := loadError(t, server("-secure", "-hcl", tt[0])...); !strings.Contains(got, tt[1]) || strings.Contains(got, "\n") {
			t.Errorf("%s: %s, want only %q", tt[0], got, tt[1])
		}
	}
	if got := loadError(t, server("-secure", "-dev")...); !strings.Contains(got, "without -dev") {
		t.Errorf("-dev: %s", got)
	}
}

func TestEnrolledConfiguration(t *testing.T) {
	for _, tt := range [][2]string{
		{"-bootstrap", "[] <nil>"},
		{"-bootstrap-expect=1", "[] <nil>"},
		{"-bootstrap-expect=3", "[] <nil>"},
		{`-hcl=datacenter = "East", domain = "Corp", primary_datacenter = "east"`, "[] <nil>"},
		{"-dc=west", `is "west", but FILE is for "east"`},
		{"-domain=consul", `is for "corp."`},
		{"-node=other", `is for "s1"`},
		{"-server=false", "add -server"},
		{"-secure=false", "set secure = true"},
		{`-hcl=primary_datacenter = "dc1"`, "use cluster peering"},
		{"-encrypt=" + fileSecret, "encrypt has no effect"},
		{`-hcl=acl { tokens { dns = "t" } }`, "acl.tokens.dns has no effect"},
		{`-hcl=agent_ca { cert_file = "c", key_file = "k" }`, "key_file has no effect and can be removed"},
		{`-hcl=agent_ca { cert_names = ["LB.example.com.", "::2"] }`, "[] <nil>"},
		{`-hcl=auto_encrypt { ip_san = ["10.0.0.1"] }`, "use agent_ca.cert_names"},
		{"-client=0.0.0.0", "plain HTTP listens beyond loopback"},
	} {
		a := args(t, server("-secure", tt[0])...)
		a.Enrollment = &Enrollment{Source: "FILE", Node: "s1", Datacenter: "east", Domain: "corp.", Server: true, OtherServers: true}
		a.Enrollment.HasAgentToken, a.Enrollment.HasDNSToken = true, true
		r, warnings, err := Load(a)
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, tt[1]) {
			t.Errorf("%s: %s, want %q", tt[0], got, tt[1])
		}
		if err == nil && (r.Bootstrap || r.BootstrapExpect != 0 || r.NodeName != "s1" || r.effect(mustKey("acl.tokens.agent"), "") != NoEffect) {
			t.Errorf("%s: the enrollment is not applied", tt[0])
		}
	}
}
