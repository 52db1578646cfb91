// Package rotation decides whether the mesh CA can generate a new root. The leader and the web interface share this rule, so it
// uses only what the HTTP API shows.
package rotation

import (
	"bytes"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// Interval is the minimum time between two rotations. Only the active root cross-signs the next one, so every proxy must have
// received the active root before it is replaced.
const Interval = 2 * time.Minute

// backdate is how long before its creation a generated root becomes valid.
const backdate = time.Minute

// ErrRejected begins every explanation of why the root cannot be rotated. RPC carries errors as strings.
var ErrRejected = wire.NewError("cannot rotate the root")

// generatedName matches the common name of a root that this agent or Consul has generated.
var generatedName = regexp.MustCompile(`^(pri-[0-9a-z]+\.consul\.ca\.|Consul CA \d+$)`)

// Check returns why the root cannot be rotated now, and what to do instead.
func Check(config *wire.CAConfiguration, roots []*wire.CARoot, now time.Time) error {
	if reason := reasonAgainst(config, roots, now); reason != "" {
		return fmt.Errorf("%w: %s", ErrRejected, reason)
	}
	return nil
}

func reasonAgainst(config *wire.CAConfiguration, roots []*wire.CARoot, now time.Time) string {
	at := slices.IndexFunc(roots, func(r *wire.CARoot) bool { return r.Active })
	if at < 0 || config == nil {
		return "the CA has no root yet; see the leader's log for the cause"
	}
	root := parse(roots[at].RootCert)
	switch {
	case config.Provider == "vault":
		return "Vault holds its key. In the primary datacenter, set RootPKIPath to a new path with `consul connect ca set-config`; Vault then creates the new root"
	case config.Provider != "consul" && config.Provider != "":
		return fmt.Sprintf("the provider %q holds its key. Rotate it with the provider's own tools, or switch to the built-in CA with "+
			"`consul connect ca set-config -force-without-cross-signing`", config.Provider)
	case root == nil:
		return "its certificate cannot be read"
	case signsWithIntermediate(roots[at], root):
		return "this datacenter uses the primary datacenter's root. Run `consul connect ca rotate` there, and this datacenter follows. " +
			"If this datacenter has just been promoted, wait until its own root is active"
	case hasRootCert(config) && !generatedName.MatchString(root.Subject.CommonName):
		return "you supplied it in RootCert, and a generated root would not be part of your PKI. Set a new RootCert and PrivateKey with `consul connect ca set-config`"
	}
	if wait := root.NotBefore.Add(backdate + Interval).Sub(now); wait > 0 && len(roots) > 1 {
		return fmt.Sprintf("the previous rotation is still in progress, and some proxies may not have its root yet. Try again in %s", (wait + time.Second - 1).Truncate(time.Second))
	}
	return ""
}

func signsWithIntermediate(r *wire.CARoot, root *x509.Certificate) bool {
	return slices.ContainsFunc(r.IntermediateCerts, func(text string) bool {
		c := parse(text)
		return c != nil && hex.EncodeToString(c.SubjectKeyId) == strings.ReplaceAll(r.SigningKeyID, ":", "") &&
			!bytes.Equal(c.RawSubjectPublicKeyInfo, root.RawSubjectPublicKeyInfo)
	})
}

// hasRootCert reports whether RootCert is set. The API spells each setting as it was written.
func hasRootCert(config *wire.CAConfiguration) bool {
	for key, value := range config.Config {
		if text, _ := value.(string); text != "" && keyname.Equal(key, "RootCert") {
			return true
		}
	}
	return false
}

// parse returns nil if the text is not a PEM certificate.
func parse(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(block.Bytes)
	return c
}
