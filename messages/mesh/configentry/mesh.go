package configentry

import (
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/match"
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
		if err := checkTLS(way.tls.TLSMinVersion, way.tls.TLSMaxVersion, way.tls.CipherSuites); err != nil {
			return fmt.Errorf("error in %s TLS configuration: %w", way.name, err)
		}
	}
	return nil
}
