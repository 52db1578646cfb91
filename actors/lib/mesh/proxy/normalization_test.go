package proxy

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestSidecarNormalization(t *testing.T) {
	for name, change := range map[string]func(*Snapshot){
		"": func(*Snapshot) {},
		"a permission": func(s *Snapshot) {
			s.Inbound[0].Intentions.List[0].Permissions = []*api.IntentionPermission{{Action: api.IntentionActionDeny}}
		},
		"an extension": func(s *Snapshot) {
			s.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension}}
		},
		"an empty RequestNormalization": func(s *Snapshot) {
			s.Mesh.HTTP.Incoming.RequestNormalization = &api.RequestNormalizationMeshConfig{}
		},
	} {
		sent, received := &Snapshot{
			Service: &wire.NodeService{}, Inbound: []*Inbound{{Intentions: &Intentions{List: []*wire.Intention{{SourceName: "web"}}}}},
			Mesh: &api.MeshConfigEntry{HTTP: &api.MeshHTTPConfig{Incoming: &api.MeshDirectionalHTTPConfig{}}},
		}, &Snapshot{}
		change(sent)
		data, err := Encode(sent)
		if err == nil {
			err = Decode(data, received)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := !received.SidecarNormalization().InsecureDisablePathNormalization; got != (name != "") {
			t.Errorf("with %q, paths are normalized: %t", name, got)
		}
	}
}
