package curves

import (
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestAddToKeepsItsArgument(t *testing.T) {
	plain := &api.MeshConfigEntry{TLS: &api.MeshTLSConfig{Incoming: &api.MeshDirectionalTLSConfig{}}}
	added, err := Mesh{Incoming: []string{"X25519"}, Outgoing: []string{"P-256"}}.AddTo(plain)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := Of(added); !reflect.DeepEqual(got, Mesh{Incoming: []string{"X25519"}}) {
		t.Errorf("the result has the curves %+v", got)
	}
	if got := plain.TLS.Incoming.ECDHCurves; got != nil {
		t.Errorf("the argument has the curves %q", got)
	}
}
