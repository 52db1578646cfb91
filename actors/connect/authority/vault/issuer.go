package vault

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
)

// issuer locates this datacenter's certificate in the intermediate path. It is the default issuer, unless another cluster shares the
// path. The default is used without its ID, because narrow policies and Vault before 1.11 allow nothing else.
type issuer struct {
	id        string // may be empty for the default
	displaced bool   // a different issuer is the default
}

func isCertificate(certPEM string, want *x509.Certificate) bool {
	cert, err := agentca.Parse(certPEM)
	return err == nil && cert.Equal(want)
}

// SelectIssuer reports whether the intermediate path has a certificate, and if so, makes SignLeaf use it. signer may be nil.
func (c *Client) SelectIssuer(ctx context.Context, signer *x509.Certificate) (found bool, err error) {
	known := c.issuer.Load()
	current, mounted, err := c.certificate(ctx, c.intermediate)
	if err != nil || !mounted || signer == nil {
		return false, err
	}
	own := issuer{id: known.id, displaced: !isCertificate(current, signer)}
	if own.displaced {
		own.id, err = c.findIssuer(ctx, signer, known.id)
		if own.id == "" {
			return false, err
		}
	}
	c.issuer.CompareAndSwap(known, &own) // a concurrent Install wins
	return true, nil
}

// findIssuer returns the ID of a certificate's issuer, or "". Vault serves the paths that it reads without any permission.
func (c *Client) findIssuer(ctx context.Context, signer *x509.Certificate, likelyID string) (string, error) {
	id, err := c.matchIssuer(ctx, likelyID, signer)
	if id != "" || err != nil {
		return id, err
	}
	issuers, err := c.listIssuers(ctx, c.intermediate) // without a list, the leader installs a new issuer and remembers its ID
	if err != nil {
		return "", err
	}
	for candidate, info := range issuers {
		if serial, ok := new(big.Int).SetString(strings.ReplaceAll(info.Serial, ":", ""), 16); ok && serial.Cmp(signer.SerialNumber) != 0 {
			continue
		}
		id, err = c.matchIssuer(ctx, candidate, signer)
		if id != "" || err != nil {
			return id, err
		}
	}
	return "", nil
}

// issuerInfo is an entry in an engine's list of issuers. Older versions of Vault omit both fields.
type issuerInfo struct {
	Serial string `json:"serial_number"`
	KeyID  string `json:"key_id"` // empty for a certificate that was imported without its key
}

// listIssuers returns an engine's issuers by ID.
func (c *Client) listIssuers(ctx context.Context, e engine) (map[string]issuerInfo, error) {
	body, err := c.call(ctx, http.MethodGet, e.namespace, e.path+"/issuers?list=true", nil)
	if err != nil && !isMissing(err) {
		return nil, err
	}
	var list struct {
		Data struct {
			Issuers map[string]issuerInfo `json:"key_info"`
		}
	}
	_ = json.Unmarshal(body, &list) // a missing or truncated list counts as empty
	return list.Data.Issuers, nil
}

// matchIssuer returns id if that issuer has the certificate, or else "".
func (c *Client) matchIssuer(ctx context.Context, id string, signer *x509.Certificate) (string, error) {
	if id == "" {
		return "", nil
	}
	var got signed
	err := c.do(ctx, http.MethodGet, c.intermediate, "issuer/"+id+"/json", nil, &got)
	switch {
	case isMissing(err):
		return "", nil
	case err != nil || !isCertificate(got.Certificate, signer):
		return "", err
	}
	return id, nil
}

// SignLeaf returns a leaf certificate and its issuer's. The caller must check the issuer, because the default can change at any time.
func (c *Client) SignLeaf(ctx context.Context, csrPEM string, ttl time.Duration) (certPEM, issuerPEM string, err error) {
	request := fields{"csr": csrPEM, "ttl": ttl.String()}
	if own := c.issuer.Load(); own.displaced {
		got, err := c.sign(ctx, c.intermediate, "issuer/"+own.id+"/sign/"+leafRole, request)
		if !hasStatus(err, http.StatusForbidden) {
			return got.Certificate, got.Issuer, err
		}
		if err := c.setDefault(ctx, own.id); err != nil { // the policy allows only the default issuer
			return "", "", fmt.Errorf("%w; %s", err, c.SharedPathRemedy())
		}
	}
	got, err := c.sign(ctx, c.intermediate, "sign/"+leafRole, request)
	return got.Certificate, got.Issuer, err
}

// SharedPathRemedy says how to sign regardless of the default issuer. Vault ignores issuer_ref in a request to sign/leaf-cert.
func (c *Client) SharedPathRemedy() string {
	return fmt.Sprintf("allow update on %s/issuer/+/sign/%s in the token's policy, or use a separate IntermediatePKIPath for each datacenter",
		c.intermediate.path, leafRole)
}

func (c *Client) setDefault(ctx context.Context, id string) error {
	err := c.do(ctx, http.MethodPut, c.intermediate, "config/issuers", fields{"default": id}, nil)
	if err == nil {
		c.issuer.Store(&issuer{id: id})
	}
	return err
}

// Install makes a key's certificate the default issuer, which is where Consul and earlier releases look for it. It deletes the issuer
// and key of the previous certificate, which may be nil.
func (c *Client) Install(ctx context.Context, keyID, certPEM string, previous *x509.Certificate) error {
	retired := ""
	if keyID != "" {
		var err error
		if retired, err = c.issuerID(ctx, previous); err != nil {
			return err
		}
		c.abandoned, _ = agentca.Parse(certPEM) // the caller has validated it
	}
	var imported struct{ Mapping map[string]string } // from issuers to their keys
	err := c.do(ctx, http.MethodPut, c.intermediate, "intermediate/set-signed", fields{"certificate": certPEM}, &imported)
	if err != nil || keyID == "" {
		return err
	}
	for id, key := range imported.Mapping {
		if key != keyID {
			continue
		}
		if err := c.setDefault(ctx, id); err != nil {
			c.discardIssuer(ctx, id, c.abandoned)
			return err
		}
		c.abandoned = nil
		if retired != "" {
			c.discardIssuer(ctx, retired, previous)
		}
		return nil
	}
	return fmt.Errorf("Vault did not match the new certificate in %s with its key %s", c.intermediate.path, keyID)
}

// discardAbandoned deletes the issuer of a failed Install. Otherwise each retry would add one while Vault is too slow to respond.
func (c *Client) discardAbandoned(ctx context.Context) error {
	if c.abandoned == nil {
		return nil
	}
	id, err := c.findIssuer(ctx, c.abandoned, "")
	if err != nil {
		return err
	}
	if id != "" {
		c.discardIssuer(ctx, id, c.abandoned)
	}
	c.abandoned = nil
	return nil
}

// issuerID returns the ID of a certificate's issuer, or "".
func (c *Client) issuerID(ctx context.Context, signer *x509.Certificate) (string, error) {
	found, err := c.SelectIssuer(ctx, signer)
	if !found {
		return "", err
	}
	if own := c.issuer.Load(); own.displaced {
		return own.id, nil
	}
	var config struct{ Default string }
	err = c.do(ctx, http.MethodGet, c.intermediate, "config/issuers", nil, &config)
	return config.Default, err
}

// discardIssuer deletes an issuer and its key, if it has the given certificate. A failure only leaves them behind.
func (c *Client) discardIssuer(ctx context.Context, id string, own *x509.Certificate) {
	var got struct {
		Certificate string
		KeyID       string `json:"key_id"`
	}
	err := c.do(ctx, http.MethodGet, c.intermediate, "issuer/"+id, nil, &got)
	if err != nil || !isCertificate(got.Certificate, own) {
		return
	}
	err = c.do(ctx, http.MethodDelete, c.intermediate, "issuer/"+id, nil, nil)
	if err == nil {
		c.Discard(ctx, got.KeyID)
	}
}
