package certs

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages"
)

// rules are requirements for the certificate that do not come from the configuration.
type rules struct {
	server     bool   // this agent is a server
	serverName string // the name that the certificate of a server must have, with verify_server_hostname
	peers      Peers

	issued bool      // the servers issue the certificate of this client agent (auto_encrypt.tls)
	auto   *autoCert // that certificate; nil: none yet

	managed bool // auto comes from a secure cluster
	revoked func(*x509.Certificate) bool
}

// A set holds everything that connections need, from one load. It is never changed.
type set struct {
	rpc, https, grpc section
	source           source

	incoming *tls.Config // for the listener of port 8300; nil: there is no certificate
	outgoing *tls.Config // for connections to port 8300 of other servers; nil: without TLS
	remote   *tls.Config // like outgoing, but for other datacenters and without a server name; see implyHostname
	implied  bool        // verify_server_hostname is in effect, but not configured
	web      *tls.Config // for the HTTPS listener; nil: there is no certificate
	calls    *tls.Config // for the listener for gRPC, perhaps without a certificate
	checks   *tls.Config // for checks of services

	autoEncrypt messages.AutoEncrypt
	awaitsAuto  bool // the servers have not issued the certificate of this agent yet

	certs       []certInfo
	fingerprint [sha256.Size]byte // changes when any file or setting does
}

// A section holds the settings and the certificates of one section of the configuration.
type section struct {
	messages.TLSSection
	cert  *tls.Certificate // nil: none
	roots *x509.CertPool   // nil: none
	pems  []string         // the files with the certificates in roots
	cas   []certInfo       // from ca_file or ca_path
	info  certInfo         // of cert

	rejectsClients bool // see implyHostname
}

// newSet creates a set from the files of all sections. It returns an error if
// anything cannot be used, and warnings for the log.
func newSet(rpc, https, grpc *sectionFiles, r rules, now time.Time) (s *set, warnings []string, err error) {
	s = &set{}
	if s.rpc, err = s.load(rpc, now, &warnings); err == nil {
		r.auto.use(&s.rpc)
		if r.managed {
			s.rpc.VerifyIncoming = true
		} else {
			err = cmp.Or(checkRPC(&s.rpc, r), checkUsages(&s.rpc, r, now, &warnings))
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("tls.internal_rpc: %w", err)
	}
	if s.https, err = s.load(https, now, &warnings); err == nil {
		err = checkIncoming(&s.https, r)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("tls.https: %w", err)
	}
	if s.https.cert == nil && r.auto != nil {
		s.https.cert, s.https.info = r.auto.pair, r.auto.info
	}
	if s.grpc, err = s.load(grpc, now, &warnings); err == nil && s.grpc.VerifyIncoming && s.grpc.roots == nil {
		err = fmt.Errorf("verify_incoming %w", errNoAuthority)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("tls.grpc: %w", err)
	}
	s.implyHostname(r)
	s.incoming, s.outgoing, s.web, s.checks = rpcServerConfig(&s.rpc), rpcClientConfig(&s.rpc), httpsConfig(&s.https), clientConfig(&s.rpc)
	s.calls = grpcConfig(&s.grpc)
	s.fingerprint = fingerprint(rpc, https, grpc)
	if r.auto != nil {
		s.fingerprint = sha256.Sum256(append(s.fingerprint[:], r.auto.pair.Leaf.Raw...))
	}
	s.certs = distinct(s.certs)
	return s, slices.Compact(slices.Sorted(slices.Values(warnings))), nil
}

// load checks the files of a section.
func (s *set) load(m *sectionFiles, now time.Time, warnings *[]string) (section, error) {
	sec := section{TLSSection: m.section}
	roots, err := readAuthorities(m, now, warnings)
	if err != nil {
		return sec, err
	}
	if sec.cas = roots; len(roots) > 0 {
		sec.roots = x509.NewCertPool()
	}
	for _, f := range m.authorities {
		sec.pems = append(sec.pems, string(f.text))
	}
	for _, d := range roots {
		sec.roots.AddCert(d.cert)
		s.certs = append(s.certs, d)
	}
	switch {
	case m.section.CertFile == "" && m.section.KeyFile == "":
		return sec, nil
	case m.section.KeyFile == "":
		return sec, fmt.Errorf("cert_file %s is set without key_file: set key_file to the key of that certificate", m.section.CertFile)
	case m.section.CertFile == "":
		return sec, fmt.Errorf("key_file %s is set without cert_file: set cert_file to the certificate of that key", m.section.KeyFile)
	}
	if sec.cert, err = readPair(m); err != nil {
		return sec, err
	}
	sec.info = infoOf(sec.cert.Leaf, m.cert.path, true)
	if err := sec.info.check(now); err != nil {
		return sec, err
	}
	s.certs = append(s.certs, sec.info)
	if sec.roots != nil && verify(sec.cert.Leaf, sec.cert.Certificate[1:], sec.roots, "", now, x509.ExtKeyUsageAny) != nil {
		*warnings = append(*warnings, fmt.Sprintf("the certificate in %s is not signed by a CA that this agent trusts; other agents accept it only if they trust that CA", m.cert.path))
	}
	return sec, nil
}

// readAuthorities returns the certificates of the authorities. It accepts expired
// ones, with a warning, as long as at least one is valid.
func readAuthorities(m *sectionFiles, now time.Time, warnings *[]string) (all []certInfo, err error) {
	valid := 0
	for _, f := range m.authorities {
		certs, err := agentca.ParseAll(f.text)
		if err != nil {
			return nil, fmt.Errorf("a certificate in %s cannot be read: %w", f.path, err)
		}
		for _, c := range certs {
			d := infoOf(c, f.path, false)
			all = append(all, d)
			if err := d.check(now); err != nil {
				*warnings = append(*warnings, err.Error())
				continue
			}
			valid++
		}
	}
	key, path := "ca_file", m.section.CAFile
	if path == "" {
		key, path = "ca_path", m.section.CAPath
	}
	switch {
	case path == "":
		return nil, nil
	case len(all) == 0:
		return nil, fmt.Errorf("%s %s contains no PEM certificate", key, path)
	case valid == 0:
		return nil, all[0].check(now)
	}
	return all, nil
}

// readPair reads a certificate and its private key.
func readPair(m *sectionFiles) (*tls.Certificate, error) {
	if certs, err := agentca.ParseAll(m.cert.text); err != nil || len(certs) == 0 {
		return nil, fmt.Errorf("cert_file %s contains no valid PEM certificate%s", m.cert.path, reason(err))
	}
	pair, err := tls.X509KeyPair(m.cert.text, m.key.text)
	switch {
	case err == nil:
		return &pair, nil
	case strings.Contains(err.Error(), "does not match"):
		return nil, fmt.Errorf("key_file %s does not match the certificate in cert_file %s", m.key.path, m.cert.path)
	default:
		return nil, fmt.Errorf("key_file %s contains no valid PEM private key: %w", m.key.path, err)
	}
}

// reason returns err as the end of a sentence, or "" if it is nil.
func reason(err error) string {
	if err == nil {
		return ""
	}
	return ": " + err.Error()
}

// The reasons why a verify_* setting cannot work.
var (
	errNoAuthority   = errors.New("is set without ca_file or ca_path: a CA is required to verify certificates")
	errNoCertificate = errors.New("is set without cert_file and key_file: a certificate is required to accept TLS connections")
)

func checkIncoming(s *section, r rules) error {
	switch {
	case !s.VerifyIncoming:
		return nil
	case s.roots == nil:
		return fmt.Errorf("verify_incoming %w", errNoAuthority)
	case s.cert == nil && !r.issued && !r.managed:
		return fmt.Errorf("verify_incoming %w", errNoCertificate)
	}
	return nil
}

func checkRPC(s *section, r rules) error {
	if err := checkIncoming(s, r); err != nil {
		return err
	}
	switch {
	case s.VerifyOutgoing && s.roots == nil:
		return fmt.Errorf("verify_outgoing %w", errNoAuthority)
	case s.VerifyServerHostname && s.roots == nil:
		return fmt.Errorf("verify_server_hostname %w", errNoAuthority)
	case !s.VerifyServerHostname || !r.server:
		return nil
	case s.cert == nil:
		return fmt.Errorf("verify_server_hostname %w", errNoCertificate)
	}
	if err := s.cert.Leaf.VerifyHostname(r.serverName); err != nil {
		return fmt.Errorf("verify_server_hostname is set, and the certificate in %s is not for %s but for %s: other agents would not accept this agent as a server; create a server certificate with `consul tls cert create -server`",
			s.CertFile, r.serverName, strings.Join(s.cert.Leaf.DNSNames, ", "))
	}
	return nil
}

// verify checks that a certificate is trusted and has the given name and one of the usages. An empty name
// matches any.
func verify(leaf *x509.Certificate, chain [][]byte, roots *x509.CertPool, name string, now time.Time, usages ...x509.ExtKeyUsage) error {
	opts := x509.VerifyOptions{
		DNSName: name, Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: usages,
	}
	for _, der := range chain {
		if c, err := x509.ParseCertificate(der); err == nil {
			opts.Intermediates.AddCert(c)
		}
	}
	_, err := leaf.Verify(opts)
	return err
}

func fingerprint(all ...*sectionFiles) (sum [sha256.Size]byte) {
	h := sha256.New()
	for _, m := range all {
		fmt.Fprintf(h, "%#v\n", m.section)
		for _, f := range append([]file{m.cert, m.key}, m.authorities...) {
			fmt.Fprintf(h, "%q %d ", f.path, len(f.text))
			h.Write(f.text)
		}
	}
	h.Sum(sum[:0])
	return sum
}
