package configentry

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/curves"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

func checkMesh(e *api.MeshConfigEntry) error {
	if err := match.CheckNormalization(e); err != nil {
		return err
	}
	if e.TLS == nil {
		return nil
	}
	for _, way := range []struct {
		name string
		tls  *api.MeshDirectionalTLSConfig
	}{{"incoming", e.TLS.Incoming}, {"outgoing", e.TLS.Outgoing}} {
		if way.tls == nil {
			continue
		}
		lowest, highest := way.tls.TLSMinVersion, way.tls.TLSMaxVersion
		if err := first(checkTLS(lowest, highest, way.tls.CipherSuites), curves.Check(way.tls.ECDHCurves, lowest, highest)); err != nil {
			return fmt.Errorf("error in %s TLS configuration: %w", way.name, err)
		}
	}
	return nil
}

func renderMesh(e *api.MeshConfigEntry) any {
	type peering struct{ PeerThroughMeshGateways bool }
	return &struct {
		Kind string
		*plainMesh
		Peering *peering `json:",omitempty"`
	}{api.MeshConfig, (*plainMesh)(e), (*peering)(e.Peering)}
}

// plainMesh has no methods, so that its fields are encoded.
type plainMesh api.MeshConfigEntry

var errPermissiveTLS = errors.New("cannot set MutualTLSMode=permissive because AllowEnablingPermissiveMutualTLS=false in the mesh config entry")

// checkPermissiveTLS returns an error if a write makes a service accept connections without TLS, and the mesh entry forbids that.
func checkPermissiveTLS(stored Stored, next, was api.MutualTLSMode) error {
	if next != api.MutualTLSModePermissive || was == next {
		return nil
	}
	if mesh, _ := stored.Entry(api.MeshConfig, api.MeshConfigMesh).(*api.MeshConfigEntry); mesh == nil || !mesh.AllowEnablingPermissiveMutualTLS {
		return errPermissiveTLS
	}
	return nil
}
