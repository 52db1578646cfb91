package connectca

import (
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Proxies copy the names in a certificate into X-Forwarded-Client-Cert without escaping them, and Envoy matches a principal against
// DNS names as well as URIs. A name that is not a host name could therefore pass for an identity.

// maxHostName is the length limit of a DNS name.
const maxHostName = 253

var (
	hostName = lazyregexp.New(`^[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*$`)
	// hostPattern also matches the partial wildcards and ports that gateway config entries accept in their hosts.
	hostPattern = lazyregexp.New(`^[A-Za-z0-9_.*:-]*$`)
)

// IsHostName reports whether name is a DNS name without a wildcard or a trailing dot. Labels may contain underscores.
func IsHostName(name string) bool { return len(name) <= maxHostName && hostName().MatchString(name) }

// isCertificateName reports whether name is a host name, optionally with a leading wildcard label or a trailing dot.
func isCertificateName(name string) bool {
	return IsHostName(strings.TrimSuffix(strings.TrimPrefix(name, "*."), "."))
}

// IsPlainName reports whether a DNS name has only the characters of a host, a wildcard or a port, and so cannot be read as an identity.
func IsPlainName(name string) bool { return hostPattern().MatchString(name) }
