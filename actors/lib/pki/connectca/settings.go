package connectca

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// settingNames lists the CA settings, spelled as Consul servers read them.
var settingNames = []string{
	"PrivateKey", "RootCert", "PrivateKeyType", "PrivateKeyBits", "LeafCertTTL", "IntermediateCertTTL", "RootCertTTL",
	"CSRMaxPerSecond", "CSRMaxConcurrent", "SkipValidate", "DisableCrossSigning",
	"Address", "Token", "AuthMethod", "Namespace", "RootPKIPath", "RootPKINamespace", "IntermediatePKIPath", "IntermediatePKINamespace",
	"CAFile", "CAPath", "CertFile", "KeyFile", "TLSServerName", "TLSSkipVerify",
}

// spellingKey is the stored setting that lists, separated by commas, the names that were not written in their canonical form.
// Settings are stored under canonical names, which is where Consul and earlier releases look for them.
const spellingKey = "KeySpelling"

// canonical returns a setting's canonical name. Users may also write leaf_cert_ttl, in any case.
func canonical(key string) string {
	if i := slices.IndexFunc(settingNames, func(name string) bool { return keyname.Equal(key, name) }); i >= 0 {
		return settingNames[i]
	}
	return key
}

// Settings returns a copy of the CA settings with their canonical names.
func Settings(given map[string]any) map[string]any {
	settings := make(map[string]any, len(given))
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if name := canonical(key); settings[name] == nil || name == key && given[key] != nil { // the canonical spelling wins
			settings[name] = given[key]
		}
	}
	return settings
}

// settingsWithSpelling is like Settings, but also records the names as they were written.
func settingsWithSpelling(given map[string]any) map[string]any {
	settings := Settings(given)
	respelled := slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(key string) bool { return canonical(key) == key || given[canonical(key)] != nil })
	if len(respelled) > 0 {
		settings[spellingKey] = strings.Join(respelled, ",")
	}
	return settings
}

// Redacted returns a configuration without its secrets, for API responses. Names are spelled as they were written, because
// Terraform replaces a CA whose configuration reads back differently.
func Redacted(c *wire.CAConfiguration) *wire.CAConfiguration {
	redacted := *c
	settings := Settings(c.Config)
	delete(settings, "PrivateKey")
	delete(settings, spellingKey)
	hideVaultSecrets(settings)
	for key := range strings.SplitSeq(text(c, spellingKey), ",") {
		if value, ok := settings[canonical(key)]; ok {
			delete(settings, canonical(key))
			settings[key] = value
		}
	}
	redacted.Config = settings
	return &redacted
}

// LeafTTLOf returns the validity of leaf certificates.
func LeafTTLOf(c *wire.CAConfiguration) time.Duration {
	return ttlOf(c, "LeafCertTTL", LeafTTL)
}

// RootTTLOf returns the validity of root certificates.
func RootTTLOf(c *wire.CAConfiguration) time.Duration {
	return ttlOf(c, "RootCertTTL", RootTTL)
}

// IntermediateTTLOf returns the validity of the intermediate certificates.
func IntermediateTTLOf(c *wire.CAConfiguration) time.Duration {
	return ttlOf(c, "IntermediateCertTTL", intermediateTTL)
}

func ttlOf(c *wire.CAConfiguration, key string, usual time.Duration) time.Duration {
	if ttl, err := ttlIn(c, key); err == nil && ttl > 0 {
		return ttl
	}
	return usual
}

// ttlIn reads a duration: a string, or a number of nanoseconds as the official client writes it. It returns 0 if the key is missing.
func ttlIn(c *wire.CAConfiguration, key string) (time.Duration, error) {
	switch v := c.Config[key].(type) {
	case nil:
		return 0, nil
	case float64:
		return time.Duration(v), nil
	case int64:
		return time.Duration(v), nil
	case uint64:
		return time.Duration(v), nil //nolint:gosec // a number that is too large becomes negative, and is refused later
	case string:
		ttl, err := time.ParseDuration(v)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", key, err)
		}
		return ttl, nil
	default:
		return 0, fmt.Errorf("%s is a %T, want a duration such as \"72h\"", key, v)
	}
}

// lineEnds converts CRLF and CR line endings to LF.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// text returns a string setting.
func text(c *wire.CAConfiguration, key string) string {
	s, _ := c.Config[key].(string)
	return strings.TrimSpace(lineEnds.Replace(s))
}

// number returns a numeric setting, or 0.
func number(c *wire.CAConfiguration, key string) int {
	n, err := strconv.ParseFloat(fmt.Sprint(c.Config[key]), 64)
	if err != nil {
		return 0
	}
	return int(n)
}
