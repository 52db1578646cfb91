package dataplane

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// fileCache caches a value parsed from files until they change.
type fileCache[T any] struct {
	mu    sync.Mutex
	stamp string
	value T
}

// get returns the result of parse, calling it again if one of the files has changed.
func (f *fileCache[T]) get(parse func() (T, error), paths ...string) (value T, err error) {
	stamp := ""
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return value, err
		}
		stamp += fmt.Sprintln(path, info.Size(), info.ModTime().Format(time.RFC3339Nano))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stamp == stamp {
		return f.value, nil
	}
	if value, err = parse(); err != nil {
		return value, err
	}
	f.stamp, f.value = stamp, value
	return value, nil
}

// last returns the value from the most recent successful read.
func (f *fileCache[T]) last() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.value
}

// keyPair is a certificate and key on disk. The files may be replaced while the proxy runs.
type keyPair struct {
	cert, key string
	read      fileCache[*tls.Certificate]
}

func (p *keyPair) get() (*tls.Certificate, error) {
	return p.read.get(func() (*tls.Certificate, error) {
		cert, certErr := textfile.ReadCredential(p.cert)
		key, keyErr := textfile.ReadCredential(p.key)
		pair, err := tls.X509KeyPair(cert, key)
		return &pair, cmp.Or(certErr, keyErr, err)
	}, p.cert, p.key)
}

// caBundle is a file with CA certificates.
type caBundle struct {
	file string
	read fileCache[*x509.CertPool]
}

func (a *caBundle) get() (*x509.CertPool, error) {
	return a.read.get(func() (*x509.CertPool, error) {
		text, err := textfile.ReadCredential(a.file)
		if err != nil {
			return nil, err
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s contains no PEM certificate", a.file)
		}
		return pool, nil
	}, a.file)
}
