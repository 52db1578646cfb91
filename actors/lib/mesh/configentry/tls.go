package configentry

import (
	"fmt"
	"slices"
	"strings"
)

// tlsVersions lists the configurable TLS versions, oldest first. An empty or automatic version leaves the choice to Envoy.
var tlsVersions = []string{"TLSv1_0", "TLSv1_1", "TLSv1_2", "TLSv1_3"}

const automaticTLS = "TLS_AUTO"

// cipherSuites lists the cipher suites for TLS 1.2 and earlier that Envoy supports.
var cipherSuites = []string{
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
	"TLS_RSA_WITH_AES_128_GCM_SHA256", "TLS_RSA_WITH_AES_128_CBC_SHA",
	"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
	"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
	"TLS_RSA_WITH_AES_256_GCM_SHA384", "TLS_RSA_WITH_AES_256_CBC_SHA",
}

// checkTLS validates a listener's TLS versions and cipher suites.
func checkTLS(lowest, highest string, suites []string) error {
	for _, v := range []string{lowest, highest} {
		if v != "" && v != automaticTLS && !slices.Contains(tlsVersions, v) {
			return fmt.Errorf("no matching TLS version found for %s, please specify one of [%s, %s]", v, automaticTLS, strings.Join(tlsVersions, ", "))
		}
	}
	from, to := slices.Index(tlsVersions, lowest), slices.Index(tlsVersions, highest)
	if to >= 0 && to < from {
		return fmt.Errorf("configuring max version %s less than the configured min version %s is invalid", highest, lowest)
	}
	if len(suites) == 0 {
		return nil
	}
	if lowest == "TLSv1_3" {
		return fmt.Errorf("configuring CipherSuites is only applicable to connections negotiated with TLS 1.2 or earlier, TLSMinVersion is set to %s", lowest)
	}
	var unknown []string
	for _, s := range suites {
		if !slices.Contains(cipherSuites, s) {
			unknown = append(unknown, s)
		}
	}
	if len(unknown) > 0 {
		return fmt.Errorf("no matching Envoy TLS cipher suite found for %s", strings.Join(unknown, ","))
	}
	return nil
}
