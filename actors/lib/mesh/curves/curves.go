// Package curves has the rules for ECDHCurves, the key exchange groups in the mesh config entry.
package curves

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Field is the field's name in TLS.Incoming and TLS.Outgoing.
const Field = "ECDHCurves"

// Mesh holds the key exchange groups that proxies allow in each direction. An empty list means the proxy's default.
type Mesh struct{ Incoming, Outgoing []string }

// hybrid is the post-quantum group, which exists only in TLS 1.3.
const hybrid = "X25519MLKEM768"

// ids maps each supported name, which is also Envoy's, to its number in the TLS protocol.
var ids = map[string]uint16{hybrid: 4588, "X25519": 29, "P-256": 23, "P-384": 24, "P-521": 25}

// IDs returns the protocol numbers of curves.
func IDs[ID ~uint16](names []string) (all []ID) {
	for _, name := range names {
		all = append(all, ID(ids[name]))
	}
	return all
}

// Of returns the curves of a mesh entry, which may be nil.
func Of(e wire.ConfigEntry) (m Mesh) {
	mesh, _ := wire.PlainEntry(e).(*api.MeshConfigEntry)
	if mesh == nil || mesh.TLS == nil {
		return m
	}
	if mesh.TLS.Incoming != nil {
		m.Incoming = mesh.TLS.Incoming.ECDHCurves
	}
	if mesh.TLS.Outgoing != nil {
		m.Outgoing = mesh.TLS.Outgoing.ECDHCurves
	}
	return m
}

// Usable returns the curves without duplicates and unknown names, which Envoy would NACK.
func (m Mesh) Usable() Mesh {
	usable := func(names []string) (all []string) {
		for _, name := range names {
			if ids[name] != 0 && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
		return all
	}
	return Mesh{usable(m.Incoming), usable(m.Outgoing)}
}

// Check validates the curves of one direction against its TLS versions.
func Check(names []string, minVersion, maxVersion string) error {
	for _, name := range names {
		if ids[name] == 0 {
			return fmt.Errorf("unsupported ECDH curve %q: use %s, X25519, P-256, P-384 or P-521", name, hybrid)
		}
	}
	switch {
	case len(names) == 0:
	case minVersion == "TLSv1_0" || minVersion == "TLSv1_1":
		return errors.New(Field + " requires a TLSMinVersion of TLSv1_2 or higher")
	case strings.HasPrefix(maxVersion, "TLSv") && maxVersion != "TLSv1_3" && onlyHybrid(names):
		return errors.New(hybrid + " requires TLS 1.3: raise TLSMaxVersion, or add another curve")
	}
	return nil
}

func onlyHybrid(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return name != hybrid })
}
