package grpc

import (
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

// envoyVersion returns a proxy's version, or "" if it does not identify itself as Envoy. It returns an error if the version is
// too old. There is no upper limit.
func envoyVersion(node *corev3.Node) (string, error) {
	v := node.GetUserAgentBuildVersion().GetVersion()
	if node.GetUserAgentName() != "envoy" || v == nil {
		return "", nil
	}
	version := fmt.Sprintf("%d.%d.%d", v.GetMajorNumber(), v.GetMinorNumber(), v.GetPatch())
	if !envoyversion.Version(version).Has(envoyversion.Oldest) {
		return "", status.Errorf(codes.InvalidArgument, "Envoy %s is too old and is not supported by Consul", version) // Consul's text
	}
	return version, nil
}

// versionHint returns a suffix for an old Envoy's NACK. Header variables, curves, keys and raw configuration come from users, and only
// Envoy knows which of them it supports.
func versionHint(version string) string {
	if envoyversion.Version(version).Has(envoyversion.Complete) {
		return ""
	}
	return fmt.Sprintf(" (Envoy %s may be too old for this setting)", version)
}

// warnIfOld logs the limitation of old versions that does not depend on the configuration.
func (p *envoyStream) warnIfOld() {
	if err := envoyversion.Version(p.builder.EnvoyVersion).Require(envoyversion.IgnoredUpgrades, "ignoring that header"); err != nil {
		p.log.Warn(`the proxy responds with 403 to HTTP requests with "Upgrade: TLS/1.2"`, zap.Error(err))
	}
}
