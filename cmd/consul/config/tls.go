package config

import (
	"errors"
	"net"
	"strings"

	"github.com/actor-consul/consul/messages"
)

// formerVersions has the current names of TLS versions by the former ones.
var formerVersions = map[string]string{"": "TLS_AUTO", "tls10": "TLSv1_0", "tls11": "TLSv1_1", "tls12": "TLSv1_2", "tls13": "TLSv1_3"}

const tlsDefaults = "tls.defaults."

// inheritTLS sets the keys that a section of tls does not set to the values in
// tls.defaults.
func inheritTLS(all settings) {
	for i := range table {
		k := &table[i]
		name, isTLS := strings.CutPrefix(k.Path, "tls.")
		_, name, inSection := strings.Cut(name, ".")
		d := all[tlsDefaults+name]
		if isTLS && inSection && k.Is(Supported) && all[k.Path].origin == (origin{}) && d.origin != (origin{}) {
			all[k.Path] = setting{key: k, value: d.value, origin: d.origin}
		}
	}
}

// security checks the versions and cipher suites in tls. The certs actor checks the files
// when it reads them.
func (r *resolver) security() {
	r.TLS.RPC.AnyServerName = r.isSet("tls.internal_rpc.verify_server_hostname") && !r.TLS.RPC.VerifyServerHostname
	for _, section := range []struct {
		name string
		*messages.TLSSection
	}{
		{tlsDefaults, &r.TLSDefaults}, {"tls.internal_rpc.", &r.TLS.RPC}, {"tls.https.", &r.TLS.HTTPS}, {"tls.grpc.", &r.TLS.GRPC},
	} {
		s := section.TLSSection
		if current, former := formerVersions[strings.ToLower(s.MinVersion)]; former {
			s.MinVersion = current
		}
		_, known := messages.TLSVersion(s.MinVersion)
		if key := section.name + "tls_min_version"; !known && !r.inherited(key) {
			r.bad(key, "cannot be %q. Must be TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2 or TLSv1_3", s.MinVersion)
		}
		_, unknown := messages.CipherSuites(s.CipherSuites)
		if key := section.name + "tls_cipher_suites"; unknown != "" && !r.inherited(key) {
			r.bad(key, "has %q, which is not supported. Must be secure TLS 1.2 cipher suites, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", unknown)
		}
		r.curves(section.name+"tls_ecdh_curves", s)
	}
}

// curves checks a section's key exchange groups. As in Consul, a section that allows TLS 1.1 or older cannot set or inherit any.
func (r *resolver) curves(key string, s *messages.TLSSection) {
	_, unknown := messages.ECDHCurves(s.ECDHCurves)
	legacy := s.MinVersion == "TLSv1_0" || s.MinVersion == "TLSv1_1"
	switch {
	case s.ECDHCurves == "":
	case r.inherited(key):
		if legacy {
			s.ECDHCurves = ""
		}
	case unknown != "":
		r.bad(key, "has %q, which is not supported. Must be X25519MLKEM768, X25519, P-256, P-384 or P-521", unknown)
	case legacy:
		r.bad(key, "cannot be set with tls_min_version = %q. Use TLSv1_2 or later", s.MinVersion)
	}
}

// inherited reports whether a key in a section of tls has its value from tls.defaults. A
// mistake in such a value is reported for tls.defaults only.
func (r *resolver) inherited(key string) bool {
	name := key[strings.LastIndex(key, ".")+1:]
	return key != tlsDefaults+name && r.origin(key) == r.origin(tlsDefaults+name)
}

// Errors with Consul's exact text.
var (
	errAutoTLSServer      = errors.New("auto_encrypt.tls can only be used on a client.")
	errAutoAllowTLSClient = errors.New("auto_encrypt.allow_tls can only be used on a server.")
)

func (r *resolver) autoEncrypt() {
	a := &r.TLS.AutoEncrypt
	switch {
	case a.Request && r.Server:
		r.badAsConsul(errAutoTLSServer)
	case a.Allow && !r.Server:
		r.badAsConsul(errAutoAllowTLSClient)
	case a.Allow && !r.TLS.RPC.VerifyIncoming:
		r.warnRisk("auto_encrypt.allow_tls", "auto_encrypt.allow_tls is set without tls.internal_rpc.verify_incoming: this server also accepts agents without a certificate")
	}
	r.certificateAddresses("auto_encrypt.ip_san", a.Addresses)
	if a.Allow {
		r.Connect.Enabled = true // the authority of the mesh signs the certificates
	}
}

// certificateAddresses checks the addresses of a key that the certificate of this agent is for.
func (r *resolver) certificateAddresses(key string, all []string) {
	for _, text := range all {
		if net.ParseIP(text) == nil {
			r.bad(key, "has %q. Must be IP addresses", text)
		}
	}
}
