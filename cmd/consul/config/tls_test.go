package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
)

func TestTLS(t *testing.T) {
	const suite = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
	tests := []struct {
		name string
		hcl  string
		rpc  messages.TLSSection
		web  messages.TLSSection
	}{
		{"nothing", ``, messages.TLSSection{MinVersion: "TLSv1_2"}, messages.TLSSection{MinVersion: "TLSv1_2"}},
		{
			"old_keys", `ca_file = "a" cert_file = "c" key_file = "k" verify_incoming = true verify_outgoing = true verify_server_hostname = true`,
			messages.TLSSection{CAFile: "a", CertFile: "c", KeyFile: "k", MinVersion: "TLSv1_2", VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true},
			messages.TLSSection{CAFile: "a", CertFile: "c", KeyFile: "k", MinVersion: "TLSv1_2", VerifyIncoming: true},
		},
		{
			"old_keys_for_one", `verify_incoming_rpc = true verify_incoming_https = false verify_incoming = true tls_min_version = "tls13"`,
			messages.TLSSection{MinVersion: "TLSv1_3", VerifyIncoming: true}, messages.TLSSection{MinVersion: "TLSv1_3"},
		},
		{
			"sections", `tls { defaults { ca_path = "p" verify_incoming = true } internal_rpc { ca_file = "a" tls_cipher_suites = "` + suite + `" } https { verify_incoming = false tls_min_version = "TLSv1_3" } }`,
			messages.TLSSection{CAPath: "p", CAFile: "a", MinVersion: "TLSv1_2", CipherSuites: suite, VerifyIncoming: true},
			messages.TLSSection{CAPath: "p", MinVersion: "TLSv1_3"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rt := load(t, "-dev", "-hcl", tt.hcl)
			if rt.TLS.RPC != tt.rpc || rt.TLS.HTTPS != tt.web {
				t.Errorf("internal_rpc is %+v, want %+v\nhttps is %+v, want %+v", rt.TLS.RPC, tt.rpc, rt.TLS.HTTPS, tt.web)
			}
		})
	}
}

// TestTLSForGRPC: the section has the defaults, but not the demand for certificates under its former name, which is older than it.
func TestTLSForGRPC(t *testing.T) {
	for hcl, verify := range map[string]bool{
		`cert_file = "c" key_file = "k" ca_file = "a" verify_incoming = true`:                                         false,
		`tls { defaults { cert_file = "c" key_file = "k" ca_file = "a" verify_incoming = true } }`:                    true,
		`cert_file = "c" key_file = "k" ca_file = "a" verify_incoming = true tls { grpc { verify_incoming = true } }`: true,
		`tls { grpc { verify_incoming = true } } cert_file = "c" key_file = "k" ca_file = "a" verify_incoming = true`: true,
	} {
		rt := load(t, "-dev", "-hcl", hcl)
		if want := (messages.TLSSection{CAFile: "a", CertFile: "c", KeyFile: "k", MinVersion: "TLSv1_2", VerifyIncoming: verify}); rt.TLS.GRPC != want {
			t.Errorf("%s: %+v, want %+v", hcl, rt.TLS.GRPC, want)
		}
	}
}

// TestGRPCPorts checks where the agent speaks gRPC, and whether it must.
func TestGRPCPorts(t *testing.T) {
	at := func(address string) []messages.Listener {
		return []messages.Listener{{Network: "tcp", Address: address}}
	}
	for _, tt := range []struct {
		line             []string
		plain, secure    []messages.Listener
		needed, tlsNeeds bool
	}{
		{[]string{"-data-dir", "d"}, nil, nil, true, false},
		{[]string{"-data-dir", "d", "-server"}, nil, at("127.0.0.1:8503"), true, false},
		{[]string{"-dev"}, at("127.0.0.1:8502"), at("127.0.0.1:8503"), false, false},
		{[]string{"-dev", "-grpc-port", "1", "-grpc-tls-port", "-1"}, at("127.0.0.1:1"), nil, true, true},
		{[]string{"-data-dir", "d", "-server", "-http-port", "8503"}, nil, nil, true, false}, // worked before there was this default
		{[]string{"-data-dir", "d", "-hcl", `addresses { grpc = "unix:///run/x" }`}, []messages.Listener{{Network: "unix", Address: "/run/x"}}, nil, true, false},
	} {
		rt := load(t, tt.line...)
		if !slices.Equal(rt.GRPCListeners, tt.plain) || !slices.Equal(rt.GRPCTLSListeners, tt.secure) || rt.GRPCRequired != tt.needed || rt.GRPCTLSRequired != tt.tlsNeeds {
			t.Errorf("%v: %v needed %v, with TLS %v needed %v", tt.line, rt.GRPCListeners, rt.GRPCRequired, rt.GRPCTLSListeners, rt.GRPCTLSRequired)
		}
	}
}

func TestTLSMistakes(t *testing.T) {
	tests := map[string]struct{ hcl, want string }{
		"version":  {`tls { defaults { tls_min_version = "1.2" } }`, `tls.defaults.tls_min_version cannot be "1.2"`},
		"suite":    {`tls { https { tls_cipher_suites = "TLS_RSA_WITH_RC4_128_SHA" } }`, `tls.https.tls_cipher_suites has "TLS_RSA_WITH_RC4_128_SHA", which is not supported`},
		"suite_13": {`tls { internal_rpc { tls_cipher_suites = "TLS_AES_128_GCM_SHA256" } }`, `tls.internal_rpc.tls_cipher_suites has "TLS_AES_128_GCM_SHA256"`},
		"mode":     {`unix_sockets { mode = "u+x" }`, `unix_sockets.mode cannot be "u+x"`},
		"port":     {`ports { https = 8500 }`, `ports.http and ports.https are both 8500`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := loadError(t, "-dev", "-hcl", tt.hcl); !strings.Contains(got, tt.want) || strings.Contains(got, "\n") {
				t.Errorf("%s\nwant %s alone", got, tt.want)
			}
		})
	}
}

func TestHTTPSListeners(t *testing.T) {
	rt := load(t, "-dev", "-https-port", "8501", "-hcl", `client_addr = "127.0.0.1 unix:///tmp/s" addresses { dns = "127.0.0.1" }`)
	if !slices.Equal(rt.HTTPSListeners, []messages.Listener{{Network: "tcp", Address: "127.0.0.1:8501"}}) {
		t.Errorf("HTTPS listens at %v", rt.HTTPSListeners)
	}
	if rt := load(t, "-dev"); len(rt.HTTPSListeners) != 0 {
		t.Errorf("HTTPS listens at %v without being asked to", rt.HTTPSListeners)
	}
}

func TestExplicitServerHostname(t *testing.T) {
	for hcl, want := range map[string]bool{
		`verify_outgoing = true`: false, `verify_server_hostname = true`: false,
		`verify_server_hostname = false`: true, `tls { defaults { verify_server_hostname = false } }`: true,
	} {
		if got := load(t, client("-hcl", hcl)...).TLS.RPC.AnyServerName; got != want {
			t.Errorf("%s: AnyServerName is %t", hcl, got)
		}
	}
}
