package messages

import (
	"crypto/tls"
	"slices"
	"strings"
)

// TLSConfig has the settings for TLS, with a section for each protocol.
type TLSConfig struct {
	RPC   TLSSection `config:"internal_rpc"` // port 8300, in both directions
	HTTPS TLSSection `config:"https"`        // the HTTP API over TLS
	GRPC  TLSSection `config:"grpc"`         // port 8503

	// GRPCAutoCert has the listener for gRPC use the certificate of AutoEncrypt if it has none of its own.
	GRPCAutoCert bool `config:"grpc.use_auto_cert"`

	AutoEncrypt AutoEncrypt `config:"/auto_encrypt"`

	// Managed means that a secure cluster provides the certificate and the CAs for port 8300.
	Managed bool
}

// TLSSection has the TLS settings of one protocol. Empty fields are not configured.
type TLSSection struct {
	CAFile   string `config:"ca_file"` // the trusted authorities
	CAPath   string `config:"ca_path"` // a directory with their files, used without CAFile
	CertFile string `config:"cert_file"`
	KeyFile  string `config:"key_file"`

	MinVersion   string `config:"tls_min_version"`   // a name that TLSVersion knows; empty: TLS 1.2
	CipherSuites string `config:"tls_cipher_suites"` // separated by commas, for TLS 1.2 and older; empty: Go's defaults
	ECDHCurves   string `config:"tls_ecdh_curves"`   // key exchange groups, separated by commas; empty: Go's defaults

	// VerifyIncoming rejects clients without a trusted certificate.
	VerifyIncoming bool `config:"verify_incoming"`
	// VerifyOutgoing uses TLS for connections to servers and requires a trusted certificate from them.
	// It and VerifyServerHostname have no effect on a protocol that the agent only serves.
	VerifyOutgoing bool `config:"verify_outgoing"`
	// VerifyServerHostname requires that the certificate of a server is one for a server of its datacenter. It implies
	// VerifyOutgoing.
	VerifyServerHostname bool `config:"verify_server_hostname"`
	// AnyServerName means that verify_server_hostname is explicitly false. Otherwise a server with VerifyIncoming and a certificate for
	// the server name requires that name from the other servers of its datacenter.
	AnyServerName bool
}

// AutoEncrypt has the settings with which client agents get their certificates from the servers.
type AutoEncrypt struct {
	Request bool `config:"tls"`       // this client agent asks for its certificate
	Allow   bool `config:"allow_tls"` // this server has certificates signed for client agents
	// Introduce is set on servers that give new client agents their whole configuration (auto_config).
	Introduce bool

	// What the certificate of a client agent is for, besides localhost.
	Names     []string `config:"dns_san"`
	Addresses []string `config:"ip_san"`
}

// Signs reports whether client agents have certificates that this server has had signed for them.
func (a *AutoEncrypt) Signs() bool { return a.Allow || a.Introduce }

// TLSVersion returns a version by its name in the configuration, as a constant of crypto/tls. TLS_AUTO is 0.
func TLSVersion(name string) (id uint16, known bool) {
	id, known = map[string]uint16{
		"TLS_AUTO": 0, "TLSv1_0": tls.VersionTLS10, "TLSv1_1": tls.VersionTLS11, "TLSv1_2": tls.VersionTLS12, "TLSv1_3": tls.VersionTLS13,
	}[name]
	return id, known
}

// CipherSuites parses a list of names into constants of crypto/tls. It returns the first name that is not a supported cipher
// suite of TLS 1.2: crypto/tls does not let users choose those of TLS 1.3.
func CipherSuites(list string) (ids []uint16, unknown string) {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		i := slices.IndexFunc(tls.CipherSuites(), func(s *tls.CipherSuite) bool {
			return s.Name == name && slices.Contains(s.SupportedVersions, tls.VersionTLS12)
		})
		switch {
		case i >= 0:
			ids = append(ids, tls.CipherSuites()[i].ID)
		case name != "":
			return nil, name
		}
	}
	return ids, ""
}

// curvesByName maps the names in tls_ecdh_curves to key exchange groups.
var curvesByName = map[string]tls.CurveID{
	"X25519MLKEM768": tls.X25519MLKEM768, "X25519": tls.X25519, "P-256": tls.CurveP256, "P-384": tls.CurveP384, "P-521": tls.CurveP521,
}

// ECDHCurves parses a comma-separated list of key exchange groups. It returns the first unsupported name, if there is one.
func ECDHCurves(list string) (ids []tls.CurveID, unknown string) {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		if id, ok := curvesByName[name]; ok {
			ids = append(ids, id)
		} else if name != "" {
			return nil, name
		}
	}
	return ids, ""
}
