package grpc

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// systemRoots returns the host's CA certificates in PEM. Like crypto/x509, which does not expose them, it reads them once, on first use.
var systemRoots = sync.OnceValue(readSystemRoots)

// readSystemRoots reads the same files as the built-in proxy: the first bundle that exists, and the files in the certificate directories.
func readSystemRoots() string {
	bundles := []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/cacert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem", "/usr/local/etc/ssl/cert.pem",
	}
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		bundles = []string{file}
	}
	dirs := []string{"/etc/ssl/certs", "/etc/pki/tls/certs"}
	if list := os.Getenv("SSL_CERT_DIR"); list != "" {
		dirs = filepath.SplitList(list)
	}
	var roots []string
	for _, file := range bundles {
		if text, err := os.ReadFile(file); err == nil {
			roots = certificatesIn(text)
			break
		}
	}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // no system has all of the directories
		for _, entry := range entries {
			if text, err := os.ReadFile(filepath.Join(dir, entry.Name())); err == nil {
				roots = append(roots, certificatesIn(text)...)
			}
		}
	}
	slices.Sort(roots)
	return strings.Join(slices.Compact(roots), "")
}

// certificatesIn returns the valid certificates in a PEM file. Proxies must not receive a private key from it, and Envoy would reject
// all roots because of one invalid certificate.
func certificatesIn(text []byte) (certificates []string) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" && len(block.Headers) == 0 {
			certificates = append(certificates, string(pem.EncodeToMemory(block)))
		}
	}
	return certificates
}
