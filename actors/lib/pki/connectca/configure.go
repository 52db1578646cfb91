package connectca

import (
	"cmp"
	"crypto"
	"crypto/sha1" //nolint:gosec // Consul uses SHA-1 for the ID of a root
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Limits for the configured certificate TTLs, as in Consul.
const (
	minLeafTTL      = time.Hour
	maxLeafTTL      = 365 * 24 * time.Hour
	intermediateTTL = 365 * 24 * time.Hour // default
)

var errNoRootKey = errors.New("error configuring provider: must provide a private key when providing a root cert")

// New creates a new cluster's CA: a root certificate and its private key, either of which may come from the configuration. It
// fills in the configuration.
func New(c *wire.CAConfiguration, now time.Time) (*wire.CARoot, *wire.CAConsulProviderState, error) {
	c.Config = Settings(c.Config)
	key, isGiven, err := configuredKey(c)
	if err != nil {
		return nil, nil, err
	}
	secret, err := providerState(key)
	if err != nil {
		return nil, nil, err
	}
	if given := text(c, "RootCert"); given != "" {
		secret.RootCert = certificatesIn(given)
		err = checkRoot(c, secret)
	} else {
		secret.RootCert, err = newRoot(c.ClusterID, key, now, RootTTLOf(c))
	}
	if err != nil {
		return nil, nil, err
	}
	if isGiven {
		c.Config["PrivateKey"], c.Config["RootCert"] = secret.PrivateKey.Reveal(), secret.RootCert
	}
	secret.ID = stateID(c)
	root, err := DescribeRoot(c, secret.RootCert)
	return root, secret, err
}

// Configure applies a new configuration of the built-in provider in the primary datacenter, and returns the resulting state.
//
// If want has a PrivateKey or RootCert that differs from the current one, or asks for another kind of key,
// Configure creates a new root and rotates to it.
func Configure(was *State, want *wire.CAConfiguration, now time.Time) (*State, error) {
	if was.Config == nil {
		return nil, ErrNotReady
	}
	config, err := Normalize(was.Config, want)
	if err != nil {
		return nil, err
	}
	was = was.Pruned(now)
	if was.Secret != nil && keepsRoot(was, config) {
		is := *was
		is.Config, is.Secret = config, keepSecret(was, config)
		return &is, nil
	}
	root, secret, err := was.NextRoot(config, now)
	if err != nil {
		return nil, err
	}
	return was.Rotate(config, root, secret, now)
}

// NextRoot returns the root that this datacenter has announced if it matches the configuration, or else a new one.
func (s *State) NextRoot(c *wire.CAConfiguration, now time.Time) (*wire.CARoot, *wire.CAConsulProviderState, error) {
	if s.Next == nil || s.Next.ID != stateID(c) {
		return New(c, now)
	}
	root, err := DescribeRoot(c, s.Next.RootCert)
	return root, s.Next, err
}

// keepsRoot reports whether the active root satisfies a configuration.
func keepsRoot(was *State, config *wire.CAConfiguration) bool {
	keyPEM, certPEM := text(config, "PrivateKey"), text(config, "RootCert")
	if was.Secret.IntermediateCert != "" && config.ForceWithoutCrossSigning {
		return false // a promoted datacenter is told to stop waiting and activate its own root
	}
	if keyPEM == "" && certPEM == "" {
		return kindIn(config) == kindIn(was.Config)
	}
	return (keyPEM == "" || sameKey(keyPEM, was.Secret.PrivateKey.Reveal())) && (certPEM == "" || sameCertificate(certPEM, was.Secret.RootCert))
}

// keepSecret returns the active provider state under the ID that Consul servers compute from the configuration. A configured root
// is stored in the configuration together with its key, because they accept neither alone.
func keepSecret(was *State, config *wire.CAConfiguration) *wire.CAConsulProviderState {
	delete(config.Config, "PrivateKey")
	delete(config.Config, "RootCert")
	if was.Secret.IntermediateCert != "" {
		return was.Secret
	}
	if text(was.Config, "PrivateKey") != "" || text(was.Config, "RootCert") != "" {
		config.Config["PrivateKey"], config.Config["RootCert"] = was.Secret.PrivateKey.Reveal(), was.Secret.RootCert
	}
	secret := *was.Secret
	if secret.ID = stateID(config); secret.ID == was.Secret.ID {
		return was.Secret
	}
	return &secret
}

// NeedsKey reports whether a configuration has a root certificate without its key. Earlier releases wrote that, and Consul
// servers reject it.
func NeedsKey(c *wire.CAConfiguration) bool {
	return c.Provider == Provider && text(c, "RootCert") != "" && text(c, "PrivateKey") == ""
}

// CheckProvider returns an error if the CA provider is one that this agent does not support, left over from before the cluster's
// servers were migrated.
func CheckProvider(c *wire.CAConfiguration) error {
	if c.Provider == Provider || c.Provider == Vault || c.Provider == "" {
		return nil
	}
	return fmt.Errorf("this cluster's CA provider is %q, but this agent supports only %q and %q: switch to one of them with `consul connect ca set-config -force-without-cross-signing`", c.Provider, Provider, Vault)
}

// Normalize validates a configuration that replaces was, applies defaults, and returns the form to store.
func Normalize(was, want *wire.CAConfiguration) (*wire.CAConfiguration, error) {
	if CheckProvider(want) != nil {
		return nil, fmt.Errorf("could not initialize provider: unknown CA provider %q: this agent supports %q and %q", want.Provider, Provider, Vault)
	}
	config := *want
	config.Provider, config.ClusterID, config.State = cmp.Or(want.Provider, Provider), was.ClusterID, nil
	config.RaftIndex = was.RaftIndex
	config.Config = settingsWithSpelling(want.Config)
	keepKind(was, &config)
	keepVaultSecrets(was, &config)
	if state, ok := config.Config["test_state"].(map[string]any); ok { // Consul's provider stores it, for tests
		delete(config.Config, "test_state")
		config.State = map[string]string{}
		for key, value := range state {
			config.State[key] = fmt.Sprint(value)
		}
	}
	for _, key := range ttlSettings {
		if ttl, err := ttlIn(&config, key); err != nil {
			return nil, err
		} else if _, isText := config.Config[key].(string); ttl > 0 && !isText { // a string is kept verbatim, for tools that compare it
			config.Config[key] = ttl.String()
		}
	}
	if fmt.Sprint(config.Config["SkipValidate"]) == "true" {
		return &config, nil
	}
	if err := validate(&config); err != nil {
		return nil, fmt.Errorf("error configuring provider: %w", err)
	}
	return &config, nil
}

// keepKind inherits the key type and size from the current configuration where the new one omits them.
func keepKind(was, config *wire.CAConfiguration) {
	if was.Provider != config.Provider {
		return
	}
	keep := func(key string) {
		if value, ok := was.Config[key]; ok && config.Config[key] == nil {
			config.Config[key] = value
		}
	}
	if keep("PrivateKeyType"); kindIn(config).name == kindIn(was).name {
		keep("PrivateKeyBits")
	}
}

// validate checks a configuration's TTLs and key type, with Consul's errors.
func validate(c *wire.CAConfiguration) error {
	leaf, intermediate, root := LeafTTLOf(c), IntermediateTTLOf(c), RootTTLOf(c)
	switch {
	case leaf < minLeafTTL:
		return fmt.Errorf("leaf cert TTL must be greater or equal than %s, got %s", minLeafTTL, leaf)
	case leaf > maxLeafTTL:
		return fmt.Errorf("leaf cert TTL must be less than %s, got %s", maxLeafTTL, leaf)
	case intermediate < 3*leaf:
		return fmt.Errorf("Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=%s)", 3*leaf)
	case root <= intermediate:
		return fmt.Errorf("root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: %s, intermediate cert ttl: %s", root, intermediate)
	}
	return kindIn(c).check()
}

// configuredKey returns the private key in a configuration, or a new one.
func configuredKey(c *wire.CAConfiguration) (key crypto.Signer, isGiven bool, err error) {
	given := text(c, "PrivateKey")
	switch {
	case given != "":
		if key, err = readKey(given); err != nil {
			err = fmt.Errorf("PrivateKey: %w", err)
		}
		return key, true, err
	case text(c, "RootCert") != "":
		return nil, false, errNoRootKey
	default:
		key, err = kindIn(c).generate()
		return key, false, err
	}
}

// checkRoot checks a configured root certificate and its key.
func checkRoot(c *wire.CAConfiguration, secret *wire.CAConsulProviderState) error {
	cert, _, err := readCA(secret)
	switch {
	case errors.Is(err, errWrongKey):
		return errors.New("PrivateKey does not match RootCert")
	case err != nil:
		return fmt.Errorf("RootCert: %w", err)
	case !cert.IsCA:
		return errors.New("RootCert is not a CA certificate")
	case len(cert.URIs) != 1 || !identity.InDomain(cert.URIs[0], c.TrustDomain()):
		return fmt.Errorf("RootCert must be for %s, the trust domain of this cluster", identity.DomainURI(c.TrustDomain()))
	}
	return nil
}

// DescribeRoot returns the public part of a root.
func DescribeRoot(c *wire.CAConfiguration, certPEM string) (*wire.CARoot, error) {
	cert, err := agentca.Parse(certPEM)
	if err != nil {
		return nil, fmt.Errorf("read the root certificate: %w", err)
	}
	name, kind := sha1.Sum(cert.Raw), kindOf(cert.PublicKey) //nolint:gosec // as above
	provider := "Consul"
	if c.Provider == Vault {
		provider = "Vault"
	}
	return &wire.CARoot{
		ID: hexadecimal(name[:]), Name: provider + " CA Primary Cert", SerialNumber: cert.SerialNumber.Uint64(),
		SigningKeyID: hexadecimal(cert.SubjectKeyId), ExternalTrustDomain: c.ClusterID,
		NotBefore: cert.NotBefore, NotAfter: cert.NotAfter,
		RootCert: certPEM, Active: true, PrivateKeyType: kind.name, PrivateKeyBits: kind.bits,
	}, nil
}

// stateID returns the ID of a root's provider state. As in Consul, it is a hash of the provider's configuration.
func stateID(c *wire.CAConfiguration) string { return secretID(c, true) }

func secretID(c *wire.CAConfiguration, isRoot bool) string {
	key, _ := c.Config["PrivateKey"].(string)
	cert, _ := c.Config["RootCert"].(string)
	kind := kindIn(c)
	id := sha256.Sum256(fmt.Appendf(nil, "%s,%s,%s,%d,%t", key, cert, kind.name, kind.bits, isRoot))
	return hexadecimal(id[:])
}
