package configentry

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// defaultClockSkew is the tolerated clock skew of a JWT issuer, in seconds.
const defaultClockSkew = 30

func normalizeJWTProvider(e *api.JWTProviderConfigEntry) {
	e.ClockSkewSeconds = cmp.Or(e.ClockSkewSeconds, defaultClockSkew)
}

func checkJWTProvider(e *api.JWTProviderConfigEntry) error {
	if e.JSONWebKeySet == nil {
		return errors.New("JSONWebKeySet is required")
	}
	if err := checkJWKS(e.JSONWebKeySet); err != nil {
		return err
	}
	var found []string
	for _, l := range e.Locations {
		if err := checkJWTLocation(l); err != nil {
			found = append(found, err.Error())
		}
	}
	if err := wire.ListErrors(found); err != nil {
		return err
	}
	if e.Forwarding != nil && e.Forwarding.HeaderName == "" {
		return errors.New("Header name required for forwarding config")
	}
	return nil
}

// checkJWKS validates a provider's JWKS source.
func checkJWKS(k *api.JSONWebKeySet) error {
	switch {
	case (k.Local == nil) == (k.Remote == nil):
		return errors.New("must specify exactly one of Local or Remote JSON Web key set")
	case k.Remote != nil:
		return checkRemoteKeys(k.Remote)
	case (k.Local.JWKS == "") == (k.Local.Filename == ""):
		return errors.New("must specify exactly one of String or filename for local keyset")
	}
	if _, err := base64.StdEncoding.DecodeString(k.Local.JWKS); err != nil {
		return errors.New("JWKS must be valid base64 encoded string")
	}
	return nil
}

func checkRemoteKeys(k *api.RemoteJWKS) error {
	if k.URI == "" {
		return errors.New("Remote JWKS URI is required")
	}
	if _, err := url.ParseRequestURI(k.URI); err != nil {
		return fmt.Errorf("Remote JWKS URI is invalid: %w, uri: %s", secret.URLError(err), secret.URL(k.URI))
	}
	if p := k.RetryPolicy; p != nil && p.RetryPolicyBackOff != nil && p.RetryPolicyBackOff.MaxInterval != 0 && p.RetryPolicyBackOff.BaseInterval > p.RetryPolicyBackOff.MaxInterval {
		return errors.New("retry policy backoff's MaxInterval should be greater or equal to BaseInterval")
	}
	if k.JWKSCluster != nil {
		return checkJWKSCluster(k.JWKSCluster)
	}
	return nil
}

var discoveryTypes = []api.ClusterDiscoveryType{
	"", api.DiscoveryTypeStatic, api.DiscoveryTypeStrictDNS, api.DiscoveryTypeLogicalDNS, api.DiscoveryTypeEDS, api.DiscoveryTypeOriginalDST,
}

// checkJWKSCluster validates the cluster through which Envoy fetches a remote JWKS.
func checkJWKSCluster(c *api.JWKSCluster) error {
	if !slices.Contains(discoveryTypes, c.DiscoveryType) {
		return fmt.Errorf("unsupported jwks cluster discovery type: %q", c.DiscoveryType)
	}
	t := c.TLSCertificates
	switch {
	case t == nil:
		return nil
	case (t.CaCertificateProviderInstance == nil) == (t.TrustedCA == nil):
		return errors.New("must specify exactly one of: CaCertificateProviderInstance or TrustedCA for JKWS' TLSCertificates")
	}
	if ca := t.TrustedCA; ca != nil && count(ca.Filename != "", ca.EnvironmentVariable != "", ca.InlineString != "", len(ca.InlineBytes) > 0) != 1 {
		return errors.New("must specify exactly one of: Filename, EnvironmentVariable, InlineString or InlineBytes for JWKS' TrustedCA")
	}
	return nil
}

// checkJWTLocation validates where a request carries its JWT.
func checkJWTLocation(l *api.JWTLocation) error {
	switch {
	case l == nil || count(l.Header != nil, l.QueryParam != nil, l.Cookie != nil) != 1:
		return errors.New("must set exactly one of: JWT location header, query param or cookie")
	case l.Header != nil && l.Header.Name == "":
		return errors.New("JWT location header name must be specified")
	case l.QueryParam != nil && l.QueryParam.Name == "":
		return errors.New("JWT location query param name must be specified")
	case l.Cookie != nil && l.Cookie.Name == "":
		return errors.New("JWT location cookie name must be specified")
	}
	return nil
}

func renderJWTProvider(e *api.JWTProviderConfigEntry) any {
	type forwarding struct {
		HeaderName              string `json:",omitempty"`
		PadForwardPayloadHeader bool
	}
	return &struct {
		*plainJWTProvider
		Forwarding *forwarding `json:",omitempty"`
	}{(*plainJWTProvider)(e), (*forwarding)(e.Forwarding)}
}

type plainJWTProvider api.JWTProviderConfigEntry

// jwtProviderConflicts rejects the deletion of a provider that an intention needs.
func jwtProviderConflicts(stored Stored, name string, next, _ *api.JWTProviderConfigEntry) error {
	if next != nil {
		return nil
	}
	for e := range stored.Entries(api.ServiceIntentions) {
		if e, ok := e.(*wire.ServiceIntentions); ok && slices.Contains(jwtProviders(e), name) {
			return fmt.Errorf("cannot delete jwt provider config entry referenced by an intention. Provider name: %s, intention name: %s", name, e.Name)
		}
	}
	return nil
}
