package ui

import "testing"

func TestMemberVersion(t *testing.T) {
	for want, tags := range map[string]map[string]string{
		"Consul 1.16.4":      {"build": "1.16.4:c112d1d1"},
		"0.2.0":              {"build": "1.19.2:2ec7eef5", "actor_consul": "0.2.0"},
		"0.2.0-dev+2ec7eef5": {"build": "1.19.2:2ec7eef5", "actor_consul": "0.2.0-dev"},
		"0.2.0-dev":          {"build": "1.19.2:", "actor_consul": "0.2.0-dev"},
	} {
		if got := (&member{Tags: tags}).Version(); got != want {
			t.Errorf("with the tags %v: got %q, want %q", tags, got, want)
		}
	}
}
