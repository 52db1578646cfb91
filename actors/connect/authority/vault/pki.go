package vault

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/identity"
)

// leafRole is the role that signs leaf certificates. It has the same name as in Consul.
const leafRole = "leaf-cert"

type fields = map[string]any

// signed is a response that contains a certificate.
type signed struct {
	Certificate string
	Issuer      string `json:"issuing_ca"`
}

// certificate returns the certificate of an engine, or "" if it has none. mounted is false if there is no such engine.
func (c *Client) certificate(ctx context.Context, e engine) (pem string, mounted bool, err error) {
	body, err := c.call(ctx, http.MethodGet, e.namespace, e.path+"/ca/pem", nil)
	switch {
	case hasStatus(err, http.StatusNotFound):
		return "", false, nil
	case hasStatus(err, http.StatusBadRequest) && strings.Contains(err.Error(), "no default issuer"):
		return "", true, nil
	}
	return withLineEnd(string(body)), true, err
}

// isMissing reports whether Vault has no such issuer or path, or hides it. An unknown issuer has status 500.
func isMissing(err error) bool {
	return hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusForbidden) || hasStatus(err, http.StatusBadRequest) ||
		err != nil && strings.Contains(err.Error(), "unable to find PKI issuer")
}

func withLineEnd(pem string) string {
	if pem = strings.TrimSpace(pem); pem != "" {
		pem += "\n"
	}
	return pem
}

func (c *Client) mount(ctx context.Context, e engine, description string, config fields) error {
	_, err := c.call(ctx, http.MethodPost, e.namespace, "sys/mounts/"+e.path, fields{"type": "pki", "description": description, "config": config})
	return err
}

// tune sets an engine's maximum certificate lifetime. Vault rejects that if the policy leaves it to Vault's operators, or if the mount's
// default is longer. Failures are ignored, because the leader reports any certificate that Vault has shortened.
func (c *Client) tune(ctx context.Context, e engine, maxTTL time.Duration) {
	_, _ = c.call(ctx, http.MethodPost, e.namespace, "sys/mounts/"+e.path+"/tune", fields{"max_lease_ttl": maxTTL.String()})
}

// Root returns the root certificate, followed by its chain. It mounts the root path and generates the certificate if they do not exist.
func (c *Client) Root(ctx context.Context, key connectca.KeyFor, ttl time.Duration) (string, error) {
	root, mounted, err := c.certificate(ctx, c.root)
	if err == nil && !mounted {
		err = c.mount(ctx, c.root, "root of Consul's service mesh", fields{"max_lease_ttl": ttl.String(), "default_lease_ttl": ttl.String()})
	}
	if err == nil && mounted && root == "" {
		err = c.checkRootIsEmpty(ctx)
	}
	if err == nil && root == "" {
		if mounted {
			ttl = c.fitRootMount(ctx, ttl)
		}
		request := struct {
			connectca.KeyFor
			TTL string `json:"ttl"`
		}{key, ttl.String()}
		var generated signed
		err = c.do(ctx, http.MethodPut, c.root, "root/generate/internal", request, &generated)
		root = withLineEnd(generated.Certificate)
	}
	if err != nil {
		return "", err
	}
	chain, err := c.call(ctx, http.MethodGet, c.root.namespace, c.root.path+"/ca_chain", nil)
	if strings.HasPrefix(withLineEnd(string(chain)), root) { // old versions omit a self-signed root
		root = withLineEnd(string(chain))
	}
	return root, err
}

// checkRootIsEmpty returns an error if the root path, which has no default issuer, holds a root. A generated root would displace it.
func (c *Client) checkRootIsEmpty(ctx context.Context) error {
	issuers, err := c.listIssuers(ctx, c.root)
	for _, info := range issuers {
		if info.KeyID != "" {
			return fmt.Errorf("Vault's path %s has issuers, but no default; choose the root with `vault write %[1]s/config/issuers default=ID`", c.root.path)
		}
	}
	return err
}

// fitRootMount raises an existing root mount's limit if ttl exceeds it, and returns the lifetime to request. A longer default of the mount
// replaces the default RootCertTTL. Failures are ignored, because the leader reports a root that Vault has shortened.
func (c *Client) fitRootMount(ctx context.Context, ttl time.Duration) time.Duration {
	var mount struct {
		Data struct {
			Config struct {
				Default int64 `json:"default_lease_ttl"` // in seconds
				Max     int64 `json:"max_lease_ttl"`
			}
		}
	}
	path := "sys/internal/ui/mounts/" + c.root.path // unlike sys/mounts, any permission within the mount allows this
	body, err := c.call(ctx, http.MethodGet, c.root.namespace, path, nil)
	if err != nil || decode(body, path, &mount) != nil {
		return ttl
	}
	if limit := time.Duration(mount.Data.Config.Max) * time.Second; limit > 0 && limit < ttl {
		c.tune(ctx, c.root, ttl)
	}
	if ttl == connectca.RootTTL { // defaults are stored as if the operator had set them
		return max(ttl, time.Duration(mount.Data.Config.Default)*time.Second)
	}
	return ttl
}

var errOneMount = errors.New("RootPKIPath and IntermediatePKIPath must differ, because this edition of Vault has no namespaces")

// CheckPaths rejects paths that differ only by ignored namespaces, because the intermediate would become the root path's default issuer.
// It accepts the paths that are already in use, so that their token can be replaced. inUse may be nil.
func (c *Client) CheckPaths(ctx context.Context, inUse *Client) error {
	if c.root.path != c.intermediate.path || inUse != nil && inUse.address == c.address && inUse.root == c.root && inUse.intermediate == c.intermediate {
		return nil
	}
	ignored := c.UnmetNamespaces(ctx)
	if len(ignored) > 0 {
		return errOneMount
	}
	return nil
}

// Prepare mounts the intermediate path if it does not exist, and writes the role for leaf certificates.
func (c *Client) Prepare(ctx context.Context, intermediateTTL, leafTTL time.Duration) error {
	e, config := c.intermediate, fields{"max_lease_ttl": intermediateTTL.String()}
	_, mounted, err := c.certificate(ctx, e)
	switch {
	case err != nil:
	case !mounted:
		err = c.mount(ctx, e, "intermediate of Consul's service mesh", config)
	default:
		c.tune(ctx, e, intermediateTTL)
	}
	if err != nil {
		return err
	}
	return c.do(ctx, http.MethodPut, e, "roles/"+leafRole, fields{
		"allow_any_name": true, "allowed_uri_sans": identity.DomainURI("*").String(), "key_type": "any", "max_ttl": leafTTL.String(), "no_store": true, "require_cn": false,
	}, nil)
}

// IntermediatePath returns the path of the engine that signs leaf certificates.
func (c *Client) IntermediatePath() string { return c.intermediate.path }

// Request generates a key in the intermediate path, and returns its ID and a CSR. The caller must Discard it unless Install succeeds.
func (c *Client) Request(ctx context.Context, key connectca.KeyFor) (keyID, csrPEM string, err error) {
	err = c.discardAbandoned(ctx)
	if err != nil {
		return "", "", err
	}
	var generated struct {
		CSR   string
		KeyID string `json:"key_id"` // empty before Vault 1.11, which has one key per path
	}
	err = c.do(ctx, http.MethodPut, c.intermediate, "intermediate/generate/internal", key, &generated)
	return generated.KeyID, generated.CSR, err
}

// Discard deletes a key that has no certificate. A failure only leaves the key behind.
func (c *Client) Discard(ctx context.Context, keyID string) {
	if keyID != "" {
		_ = c.do(ctx, http.MethodDelete, c.intermediate, "key/"+keyID, nil, nil)
	}
}

var errNoCertificate = errors.New("Vault's response contains no certificate")

func (c *Client) sign(ctx context.Context, e engine, path string, body fields) (got signed, err error) {
	if err = c.do(ctx, http.MethodPut, e, path, body, &got); err == nil && got.Certificate == "" {
		err = errNoCertificate
	}
	return signed{withLineEnd(got.Certificate), withLineEnd(got.Issuer)}, err
}

// SignIntermediate makes the root sign an intermediate certificate, which may sign only leaf certificates. It gets the given names,
// because Consul's CSRs have no subject and OpenSSL cannot find such an issuer.
func (c *Client) SignIntermediate(ctx context.Context, csrPEM string, names connectca.KeyFor, ttl time.Duration) (string, error) {
	request := fields{
		"csr": csrPEM, "common_name": names.CommonName, "exclude_cn_from_sans": true, "uri_sans": names.URI, "max_path_length": 0, "ttl": ttl.String(),
	}
	got, err := c.sign(ctx, c.root, "root/sign-intermediate", request)
	if !hasStatus(err, http.StatusBadRequest) || !strings.Contains(err.Error(), "beyond the expiration of the CA") {
		return got.Certificate, err
	}
	// With leaf_not_after_behavior = always_enforce_err, Vault does not shorten the lifetime to the root's.
	rootPEM, _, readErr := c.certificate(ctx, c.root)
	root, parseErr := agentca.Parse(rootPEM)
	if readErr != nil || parseErr != nil || time.Now().After(root.NotAfter) {
		return "", err
	}
	delete(request, "ttl")
	request["not_after"] = root.NotAfter.UTC().Format(time.RFC3339)
	got, err = c.sign(ctx, c.root, "root/sign-intermediate", request)
	return got.Certificate, err
}

// CrossSign makes the root sign another root certificate. That may be followed by its chain, which Vault would reject.
func (c *Client) CrossSign(ctx context.Context, chainPEM string) (string, error) {
	root, err := agentca.Parse(chainPEM)
	if err != nil {
		return "", fmt.Errorf("the root certificate cannot be read: %w", err)
	}
	rootPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw})
	got, err := c.sign(ctx, c.root, "root/sign-self-issued", fields{"certificate": string(rootPEM)})
	return got.Certificate, err
}

// IsRevoked reports whether the root path has revoked an intermediate certificate. That needs no permission. The root path does not know
// the certificate if a different CA has signed it.
func (c *Client) IsRevoked(ctx context.Context, cert *x509.Certificate) (bool, error) {
	var got struct {
		Certificate string
		RevokedAt   int64 `json:"revocation_time"`
	}
	serial := strings.ReplaceAll(fmt.Sprintf("% x", cert.SerialNumber.Bytes()), " ", ":")
	err := c.do(ctx, http.MethodGet, c.root, "cert/"+serial, nil, &got)
	if isMissing(err) {
		return false, nil
	}
	return got.RevokedAt != 0 && isCertificate(got.Certificate, cert), err
}

// UnmetNamespaces reports the namespace settings if Vault says that it is the community edition, which ignores them.
func (c *Client) UnmetNamespaces(ctx context.Context) []connectca.Unmet {
	if strings.Trim(c.namespace+c.root.namespace+c.intermediate.namespace, "/") == "" {
		return nil
	}
	health := struct{ Enterprise bool }{true} // not every version reports its edition
	body, err := c.send(ctx, "", http.MethodGet, "", "sys/health?standbyok=true", nil)
	if err != nil || decode(body, "sys/health", &health) != nil || health.Enterprise {
		return nil
	}
	reason := "this edition of Vault has no namespaces; remove them"
	if c.root.path == c.intermediate.path {
		reason = errOneMount.Error() + "; set two new paths"
	}
	return []connectca.Unmet{{Setting: "Namespace, RootPKINamespace and IntermediatePKINamespace", Reason: reason}}
}
