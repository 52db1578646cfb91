// Package envoyversion lists the Envoy features that some accepted versions lack.
//
// Envoy ignores an unknown field in xDS, rejects a resource with an unknown extension, and does not start with either in its bootstrap.
// TestEnvoyVersions in supervisor/fields fails if a version is sent something that it does not know.
package envoyversion

import (
	"fmt"
	"regexp"

	"github.com/actor-consul/consul/actors/lib/util/versions"
)

// Version is the version that an Envoy reports, such as 1.33.2. An unknown version is empty, and has every feature.
type Version string

var numbers = regexp.MustCompile(`\d+\.\d+(?:\.\d+)?`)

// Parse returns the version in a string such as v1.33.2-dev. Without one, the version is unknown.
func Parse(text string) Version { return Version(numbers.FindString(text)) }

// Minor is a minor version of Envoy 1.x.
type Minor int

// The oldest version that may connect, as in Consul 1.16, and the oldest one that has no limitations in xDS.
const (
	Oldest   Minor = 23
	Complete Minor = 34
)

// The first version with each feature.
const (
	AppendAction        Minor = 24 // 1.23 has the field, but ignores it
	ImplicitTotalWeight Minor = 25
	AuthzAllowedHeaders Minor = 25
	EarlyHeaderMutation Minor = 25
	TrafficReports      Minor = 26 // the header_mutation filter, and histogram_emit_mode
	NoSessionCache      Minor = 28 // disable_stateful_session_resumption
	RoutingByJWT        Minor = 29 // clear_route_cache, and or_match
	SourcedMetadata     Minor = 33
	WasmFailurePolicy   Minor = 33
	URIPrincipal        Minor = 34
	IgnoredUpgrades     Minor = 34
	DNSCluster          Minor = 36 // the oldest tested version; the type is from 1.33, and its predecessors are equivalent
	CAReload            Minor = 36 // the oldest version that is known to keep verifying the agent if the new file is empty
	HiddenToken         Minor = 36 // the oldest tested version; credential_injector is an upstream filter from 1.34
	SharedMemoryFiles   Minor = 39 // it reads files in /dev/shm
)

// IgnoredUpgradePattern matches the Upgrade values that a listener removes, so that it serves the request as an ordinary one. These
// protocols carry further requests, which no intention could check. Apache HttpClient 5.4 offers TLS/1.2 by default.
const IgnoredUpgradePattern = `(?i)(?:tls|http|h2c?)(?:/.*)?`

// Has reports whether the version has a feature.
func (v Version) Has(since Minor) bool {
	return v == "" || !versions.Of(string(v)).Before(versions.Minor{Major: 1, Minor: int(since)})
}

// Require returns an error that names the version if it lacks a feature.
func (v Version) Require(since Minor, feature string) error {
	if v.Has(since) {
		return nil
	}
	return fmt.Errorf("Envoy %s does not support %s: upgrade to Envoy 1.%d or later", v, feature, since)
}
