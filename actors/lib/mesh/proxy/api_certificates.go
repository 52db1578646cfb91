package proxy

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
)

// At returns the snapshot with the time at which a proxy applies it, which decides whether an API gateway's certificates are valid.
func (snap *Snapshot) At(now time.Time) *Snapshot {
	if snap.API == nil {
		return snap
	}
	dated, gateway := *snap, *snap.API
	dated.API, gateway.now = &gateway, now.Unix()
	return &dated
}

// inlineCertificate is a parsed inline-certificate entry.
type inlineCertificate struct {
	entry        *api.InlineCertificateConfigEntry
	names        []string
	expires      time.Time
	valid, hasIP bool
}

// assignNames gives each server name to one of the certificates that have it: a valid one, then the one that expires last, then the
// first. fallback serves other names, and clients without SNI. It is nil only if there are no entries.
func assignNames(entries []*api.InlineCertificateConfigEntry, now time.Time) (named []APICertificate, fallback *api.InlineCertificateConfigEntry, problems error) {
	var all []*inlineCertificate
	owners := map[string]*inlineCertificate{}
	for _, e := range entries {
		c, err := inlineAt(e, now)
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("%s: %w", e.Name, err))
		}
		for _, name := range c.names {
			if owner := owners[name]; owner == nil || c.valid && !owner.valid || c.valid == owner.valid && c.expires.After(owner.expires) {
				owners[name] = c
			}
		}
		all = append(all, c)
	}
	best := -1
	for _, c := range all {
		hosts := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool {
			_, domain, _ := strings.Cut(name, ".")
			wildcard := owners["*."+domain]
			return owners[name] != c || !c.valid && wildcard != nil && wildcard.valid
		})
		if len(hosts) > 0 {
			named = append(named, APICertificate{Name: c.entry.Name, Hosts: hosts, Inline: c.entry, invalid: !c.valid})
		}
		// Clients of an IP address send no SNI. A certificate without hosts is superseded.
		if rank := Rank(c.valid, c.hasIP, len(hosts) > 0); rank > best {
			fallback, best = c.entry, rank
		}
	}
	return named, fallback, problems
}

// Rank scores a certificate by its merits. Each merit outweighs all that follow it.
func Rank(merits ...bool) (rank int) {
	for _, merit := range merits {
		if rank *= 2; merit {
			rank++
		}
	}
	return rank
}

var errNoCertificate = errors.New("no PEM certificate found")

// ParseInline reads the first certificate of an entry's chain.
func ParseInline(e *api.InlineCertificateConfigEntry) (*x509.Certificate, error) {
	block, _ := pem.Decode([]byte(e.Certificate))
	if block == nil {
		return nil, errNoCertificate
	}
	return x509.ParseCertificate(block.Bytes)
}

// inlineAt describes an entry at a given time. After an error, the result is invalid and has no names.
func inlineAt(e *api.InlineCertificateConfigEntry, now time.Time) (*inlineCertificate, error) {
	c, err := ParseInline(e)
	if err != nil {
		return &inlineCertificate{entry: e}, err
	}
	return &inlineCertificate{entry: e, names: CertificateNames(c), expires: c.NotAfter, valid: ValidAt(c, now), hasIP: len(c.IPAddresses) > 0}, nil
}

// ValidAt reports whether a certificate is valid. The result changes exactly at NotBefore and NotAfter.
func ValidAt(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && now.Before(c.NotAfter)
}

// CertificateNames returns the server names that select a certificate, without duplicates.
func CertificateNames(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	if len(names) == 0 && strings.Contains(c.Subject.CommonName, ".") {
		names = []string{c.Subject.CommonName}
	}
	for i, name := range names {
		names[i] = strings.ToLower(name) // as Envoy compares them
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return name == "" || strings.Contains(strings.TrimPrefix(name, "*."), "*") // Envoy would NACK it
	})
}
