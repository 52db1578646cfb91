package ui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/unmatchable"
)

// conditionCheck rejects the conditions of L7 permissions that no request can meet. Conditions that are already stored get a warning
// instead, and are saved unchanged.
type conditionCheck struct {
	stored []permissionForm
	unmatchable.Check
}

func (r *pageRequest) conditionCheck(stored []*api.IntentionPermission) conditionCheck {
	var mesh api.MeshConfigEntry
	_ = r.glance(&mesh, "/v1/config/"+api.MeshConfig+"/"+api.MeshConfigMesh) // without the entry, the defaults apply
	return conditionCheck{permissionForms(stored), unmatchable.Under(&mesh)}
}

// review trims a permission's new conditions and returns the first mistake in them. It sets Warnings for the stored conditions.
func (c conditionCheck) review(p *permissionForm) (mistake string) {
	report := func(stored bool, text string) {
		if stored && text != "" {
			p.Warnings = append(p.Warnings, text)
		} else if mistake == "" {
			mistake = text
		}
	}
	stored := slices.ContainsFunc(c.stored, func(s permissionForm) bool { return s.Path == p.Path && s.PathTest == p.PathTest })
	if !stored {
		p.Path = strings.TrimSpace(p.Path)
	}
	report(stored, c.Path(p.pathCondition()))
	for i, h := range p.Headers {
		stored := slices.ContainsFunc(c.stored, func(s permissionForm) bool { return slices.Contains(s.Headers, h) })
		if !stored {
			_, value := setField(headerFields(new(unmatchable.Trimmed(h.condition()))), "")
			p.Headers[i].Name, p.Headers[i].Value = strings.TrimSpace(h.Name), cmp.Or(value, strings.TrimSpace(h.Value))
		}
		report(stored, c.Header(p.Headers[i].condition()))
	}
	return mistake
}
