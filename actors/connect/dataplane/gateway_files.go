package dataplane

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// keyPairsOf returns the certificate files of a filter chain. directory replaces SDS.
func keyPairsOf(t *traffic.ServerTLS, directory string) (all []*keyPair, err error) {
	if t.File != "" {
		if directory == "" {
			return nil, fmt.Errorf("%s: %w", t.File, errNoDirectory)
		}
		base := filepath.Join(directory, filepath.Base(t.File))
		all = append(all, &keyPair{cert: base + ".crt", key: base + ".key"})
	}
	for _, f := range t.Files {
		all = append(all, &keyPair{cert: f.Certificate, key: f.PrivateKey})
	}
	return all, nil
}

// fromFiles returns the function that picks the certificate for a handshake: the first best match. Files are read again when
// they change. While a pair is unusable, for example because only one of its two files has been replaced yet, its previous contents stay
// in use.
func fromFiles(pairs []*keyPair) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(hello *tls.ClientHelloInfo) (chosen *tls.Certificate, _ error) {
		best := -1
		for _, pair := range pairs {
			c, err := pair.get()
			if err != nil {
				if c = pair.read.last(); c == nil {
					return nil, err
				}
			}
			if rank := certificateRank(*hello, c); rank > best {
				chosen, best = c, rank
			}
		}
		return chosen, nil
	}
}

// certificateRank prefers a certificate with the server name, then a valid one. It then orders them as Envoy does: an exact name before
// a wildcard, and ECDSA before other keys.
func certificateRank(hello tls.ClientHelloInfo, c *tls.Certificate) int {
	server, names := strings.ToLower(hello.ServerName), proxy.CertificateNames(c.Leaf)
	_, domain, _ := strings.Cut(server, ".")
	hello.ServerName = ""
	if hello.SupportsCertificate(c) != nil {
		return 0
	}
	exact := slices.Contains(names, server)
	matches := exact || server == "" || slices.Contains(names, "*."+domain)
	return proxy.Rank(matches, proxy.ValidAt(c.Leaf, time.Now()), exact, matches && c.Leaf.PublicKeyAlgorithm == x509.ECDSA)
}

// certificateProblems checks the certificate files of a gateway as they are now.
func (a *activePlan) certificateProblems(directory string) (problems []error) {
	for _, port := range slices.Sorted(maps.Keys(a.Listeners)) {
		for _, t := range a.Listeners[port].ServerTLS() {
			pairs, err := keyPairsOf(t, directory)
			for _, pair := range pairs {
				if _, unusable := pair.get(); unusable != nil {
					err = fmt.Errorf("the certificate %s cannot be loaded: %w", pair.cert, unusable)
				}
			}
			if err != nil {
				problems = append(problems, proxy.Refusal("port "+port, err))
			}
		}
	}
	return problems
}
