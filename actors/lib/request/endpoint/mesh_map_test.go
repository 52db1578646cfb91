package endpoint

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// neighborhood returns the part of a map that a service's pages use. partners are the other ends of its intentions.
func neighborhood(m *wire.MeshMap, name string, partners []string) string {
	needsCallers, shown := map[string]bool{name: true}, map[string]bool{name: true}
	for _, s := range m.Services {
		for _, c := range s.Calls {
			if s.Name == name && c.Peer == "" {
				callee := m.Services[slices.IndexFunc(m.Services, func(s *wire.MeshService) bool { return s.Name == c.To })]
				shown[c.To], needsCallers[c.To] = true, c.To == name || callee.Critical > 0 || callee.Instances == 0
			}
		}
	}
	var services []wire.MeshService
	for _, s := range m.Services {
		own := *s
		own.Calls = slices.DeleteFunc(append([]*wire.MeshCall{}, s.Calls...), func(c *wire.MeshCall) bool {
			return s.Name != name && (c.Peer != "" || !needsCallers[c.To]) && (s.Kind != wire.ServiceKindTerminatingGateway || !shown[c.To])
		})
		if len(own.Calls) > 0 || shown[s.Name] || slices.Contains(partners, s.Name) {
			services = append(services, own)
		}
	}
	text, _ := json.Marshal(services)
	return string(text)
}

func TestMapAroundServiceMatchesWholeMap(t *testing.T) {
	eachGeneratedMesh(t, func(env func() *Env, name string) {
		whole, part := evaluated(t, MeshMap, env(), &wire.ServiceSpecificRequest{}), evaluated(t, MeshMap, env(), &wire.ServiceSpecificRequest{ServiceName: name})
		var partners []string
		for _, i := range wire.Intentions(env().View.IntentionEntriesTo(name)) {
			partners = append(partners, i.SourceName)
		}
		equal(t, "the neighborhood", neighborhood(part.MeshMap, name, partners), neighborhood(whole.MeshMap, name, partners))
		equal(t, "the index", part.Index, whole.Index)
		equal(t, "ResultsFilteredByACLs", part.ResultsFilteredByACLs, whole.ResultsFilteredByACLs)
		for _, s := range part.MeshMap.Services {
			if !env().allows(acl.ServiceRead(s.Name)) {
				t.Errorf("the map shows %s", s.Name)
			}
		}
	})
	staysFlat(t, MeshMap, &wire.ServiceSpecificRequest{ServiceName: "s7"})
}
