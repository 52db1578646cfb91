package configentry

import "slices"

// TLSVersions returns the valid values of an entry's minimum and maximum TLS version.
func TLSVersions() []string { return append([]string{automaticTLS}, tlsVersions...) }

// CipherSuites returns the valid names of cipher suites.
func CipherSuites() []string { return slices.Clone(cipherSuites) }

// RetryConditions returns the valid values of RetryOn.
func RetryConditions() []string { return slices.Clone(retryConditions) }
