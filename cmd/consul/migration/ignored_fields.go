package migration

import (
	"encoding/json"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
)

// reportIgnored reports the fields of config entries that have no effect here, and returns whether there are any. It skips the
// fields that only the built-in proxy ignores, because a Consul mesh runs Envoy.
func reportIgnored(c *cluster, kind string, entries []json.RawMessage) bool {
	var warnings []ignored.Warning
	names := map[ignored.Warning][]string{}
	for _, text := range entries {
		var entry map[string]any
		if json.Unmarshal(text, &entry) != nil {
			continue
		}
		name, ok := entry["Name"].(string)
		if !ok {
			name = kind // the mesh entry has no such field
		}
		for _, w := range ignored.Find(kind, entry) {
			if w.Scope == ignored.BuiltIn {
				continue
			}
			if names[w] == nil {
				warnings = append(warnings, w)
			}
			names[w] = append(names[w], name)
		}
	}
	for _, w := range warnings {
		c.add(Differs, fmt.Sprintf("%s %s: %s", kind, some(names[w]), w.Path), "it is kept, but "+w.Text, "check that nothing depends on it")
	}
	return len(warnings) > 0
}
