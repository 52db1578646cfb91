// Package agentversion names the version of a gossip member, for the status and the web interface.
package agentversion

import "strings"

// Of returns the version in a member's tags messages.VersionTag and "build". It adds the revision to a development version, which many
// builds share.
func Of(own, buildTag string) string {
	build, revision, _ := strings.Cut(buildTag, ":")
	switch {
	case own == "":
		return "Consul " + build
	case strings.HasSuffix(own, "-dev") && revision != "":
		return own + "+" + revision
	default:
		return own
	}
}
