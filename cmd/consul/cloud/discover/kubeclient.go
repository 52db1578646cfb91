package discover

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/actor-consul/consul/actors/lib/util/redirect"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages/secret"
)

// apiClient returns a client for an API server. The user may be nil, or have no certificate.
func apiClient(server *kubeCluster, user *kubeUser) (*http.Client, error) {
	settings := &tls.Config{ServerName: server.ServerName, InsecureSkipVerify: server.Insecure} // as the operator has set it
	authority, err := pemOf(server.AuthorityData, server.AuthorityFile)
	if err != nil {
		return nil, fmt.Errorf("cluster CA: %w", err)
	}
	if len(authority) > 0 {
		settings.RootCAs = x509.NewCertPool()
		if !settings.RootCAs.AppendCertsFromPEM(authority) {
			return nil, errors.New("the cluster CA contains no certificate")
		}
	}
	if user != nil && (user.CertificateData != "" || user.CertificateFile != "") {
		certificate, err := user.certificate()
		if err != nil {
			return nil, fmt.Errorf("invalid client certificate: %w", err)
		}
		settings.Certificates = []tls.Certificate{certificate}
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: settings, ForceAttemptHTTP2: true}
	if server.Proxy != "" {
		proxy, err := url.Parse(server.Proxy)
		if err != nil {
			return nil, fmt.Errorf("proxy-url: %w", secret.URLError(err))
		}
		transport.Proxy = http.ProxyURL(proxy)
	}
	return &http.Client{Transport: transport, CheckRedirect: redirect.SameServer}, nil
}

func (u *kubeUser) certificate() (tls.Certificate, error) {
	certificate, err := pemOf(u.CertificateData, u.CertificateFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := pemOf(u.KeyData, u.KeyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}

// pemOf returns what a kubeconfig has in base64, or else in a file.
func pemOf(data, path string) ([]byte, error) {
	switch {
	case data != "":
		return base64.StdEncoding.DecodeString(data)
	case path != "":
		return textfile.ReadCredential(path)
	}
	return nil, nil
}

// authorize adds what proves to the API server who asks.
func (c *cluster) authorize(req *http.Request) {
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	} else if c.username != "" {
		req.SetBasicAuth(c.username, c.password)
	}
}
