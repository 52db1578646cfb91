package proxy

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// SidecarNormalization returns how a sidecar's generated public listener normalizes requests. A path that is authorized must be
// normalized, and forwarded in that form. If no rule can depend on the path, the service gets it unchanged, unless the mesh config
// entry has a RequestNormalization block.
func (snap *Snapshot) SidecarNormalization() match.Normalization {
	n := match.NormalizationOf(snap.Mesh)
	if !match.HasNormalization(snap.Mesh) && len(snap.Service.Proxy.EnvoyExtensions) == 0 && !slices.ContainsFunc(snap.Inbound, dependsOnPath) {
		n.InsecureDisablePathNormalization = true
	}
	return n
}

func dependsOnPath(in *Inbound) bool {
	return len(in.instanceLimits().Routes) > 0 ||
		in.Intentions != nil && slices.ContainsFunc(in.Intentions.List, func(i *wire.Intention) bool { return len(i.Permissions) > 0 })
}
