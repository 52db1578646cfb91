package connectca

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/wire"
)

// Unmet is a setting that is not in effect. Reason includes the remedy, and never a secret.
type Unmet struct{ Setting, Reason string }

// lifetimeTolerance covers the backdating of certificates.
const lifetimeTolerance = 5 * time.Minute

var (
	ttlSettings   = []string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL"}
	tlsSettings   = []string{"CAFile", "CAPath", "CertFile", "KeyFile", "TLSServerName", "TLSSkipVerify"}
	unusedByVault = []string{"PrivateKey", "RootCert", "CSRMaxPerSecond", "CSRMaxConcurrent", "DisableCrossSigning"}
)

// UnmetInVault returns the settings that the Vault provider ignores, or that the active CA certificates do not match.
func (s *State) UnmetInVault(secondary bool) (all []Unmet) {
	c := &wire.CAConfiguration{Config: Settings(s.Config.Config)}
	for _, name := range slices.Sorted(maps.Keys(c.Config)) {
		if reason := whyIgnored(c, name); reason != "" {
			all = append(all, Unmet{name, reason})
		}
	}
	root, signer := s.Active(), s.Signer()
	if signer == nil {
		return all
	}
	rootRemedy := "Vault keeps an existing root, and limits a new one to its mount's max_lease_ttl; for a new root, set a new RootPKIPath"
	signerRemedy := "a change applies at its next renewal, up to the max_lease_ttl of RootPKIPath"
	supplied := !isGenerated(root)
	if supplied {
		rootRemedy = "Vault's operators supplied the root, so the setting does not apply; remove it"
	}
	if secondary {
		rootRemedy, signerRemedy = "the primary datacenter's setting applies", "the primary datacenter's setting applies"
	}
	compare := func(name, what string, got, usual time.Duration, remedy string) {
		want := ttlOf(c, name, usual)
		harmless := want == usual && (secondary || got > want) // defaults are stored as if the operator had set them
		if (got-want).Abs() > lifetimeTolerance && !harmless {
			all = append(all, Unmet{name, fmt.Sprintf("the %s lasts %s, not %s: %s", what, lifetime(got), lifetime(want), remedy)})
		}
	}
	if !supplied || RootTTLOf(s.Config) != RootTTL {
		compare("RootCertTTL", "root", root.NotAfter.Sub(root.NotBefore), RootTTL, rootRemedy)
	}
	if signer.NotAfter.Before(root.NotAfter) {
		compare("IntermediateCertTTL", "intermediate", signer.NotAfter.Sub(signer.NotBefore), intermediateTTL, signerRemedy)
	}
	namesKind := text(c, "PrivateKeyType") != "" || number(c, "PrivateKeyBits") != 0
	if got := (keyKind{root.PrivateKeyType, root.PrivateKeyBits}); namesKind && !secondary && !supplied && got != kindIn(c) {
		all = append(all, Unmet{"PrivateKeyType and PrivateKeyBits", fmt.Sprintf("the root keeps its %d-bit %s key; for a new root, set a new RootPKIPath", got.bits, got.name)})
	}
	return all
}

// isGenerated reports whether a leader has generated a root in Vault. Consul's leaders also name it as commonName does.
func isGenerated(root *wire.CARoot) bool {
	cert, err := agentca.Parse(root.RootCert)
	return err == nil && strings.Contains(cert.Subject.CommonName, "."+Vault+".ca.") && strings.HasSuffix(cert.Subject.CommonName, ".consul")
}

// whyIgnored says why the Vault provider ignores a setting, or returns "".
func whyIgnored(c *wire.CAConfiguration, name string) string {
	value := fmt.Sprint(c.Config[name])
	ttl, _ := ttlIn(c, name)
	switch {
	case name == spellingKey || slices.Contains([]string{"<nil>", "", "0", "0s", "false"}, value):
		return ""
	case !slices.Contains(settingNames, name):
		return "there is no such setting; correct or remove it"
	case slices.Contains(unusedByVault, name):
		return "the Vault provider does not use it; remove it"
	case slices.Contains(ttlSettings, name) && ttl <= 0:
		return `the default applies; use a positive duration such as "72h"`
	case name == "PrivateKeyBits" && number(c, name) == 0:
		return "the default applies; use a number"
	case slices.Contains(tlsSettings, name) && strings.HasPrefix(text(c, "Address"), "http://"):
		return "the connection to Vault is not encrypted; use an https Address"
	case name == "TLSSkipVerify" && value != "true":
		return "Vault's certificate is verified; use true or false"
	case name == "CAPath" && text(c, "CAFile") != "":
		return "CAFile overrides it; remove one of them"
	}
	return ""
}

// UnmetByLeaf reports LeafCertTTL if Vault has shortened the lifetime of a new leaf certificate.
func (s *State) UnmetByLeaf(leaf *x509.Certificate, now time.Time) []Unmet {
	requested, _ := s.VaultLeafTTL(now)
	got, want := leaf.NotAfter.Sub(leaf.NotBefore), LeafTTLOf(s.Config)
	switch {
	case got < requested-lifetimeTolerance:
		return []Unmet{{"LeafCertTTL", fmt.Sprintf("certificates last %s, not %s: Vault's role leaf-cert limits them; "+
			"use a separate IntermediatePKIPath for each datacenter, and apply the configuration again", lifetime(got), lifetime(want))}}
	case requested < want:
		return []Unmet{{"LeafCertTTL", "certificates expire earlier, with the intermediate; see `consul connect ca status`"}}
	}
	return nil
}

// lifetime formats a duration as it is written in a setting.
func lifetime(d time.Duration) string {
	return strings.Replace(d.Truncate(time.Minute).String(), "h0m0s", "h", 1)
}

// Differences returns the names of the settings in want that have a different value in stored.
func Differences(want, stored *wire.CAConfiguration) (names []string) {
	if want.Provider != stored.Provider {
		return []string{"Provider"}
	}
	want, stored = &wire.CAConfiguration{Config: Settings(want.Config)}, &wire.CAConfiguration{Config: Settings(stored.Config)}
	for _, name := range slices.Sorted(maps.Keys(want.Config)) {
		same := sameValue(want.Config[name], stored.Config[name])
		if slices.Contains(ttlSettings, name) {
			same = ttlOf(want, name, 0) == ttlOf(stored, name, 0)
		}
		if !same {
			names = append(names, name)
		}
	}
	return names
}

// sameValue compares two values of a setting, regardless of whether they come from HCL or JSON.
func sameValue(want, stored any) bool {
	block := Block(want)
	for name, value := range block {
		if !sameValue(value, Setting(stored, name)) {
			return false
		}
	}
	return block != nil || fmt.Sprint(want) == fmt.Sprint(stored)
}
