package endpoint

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCheckIntroduction checks which new client agents the claims of a JWT fit to.
func TestCheckIntroduction(t *testing.T) {
	method := &authmethod.JWT{ClaimMappings: map[string]string{"n": "node", "m": "missing"}, ListClaimMappings: map[string]string{"r": "roles"}}
	id, err := method.Identity(map[string]any{"n": "web", "r": []any{"consul"}})
	if err != nil {
		t.Fatal(err)
	}
	ofNode := `value.node == "${node}"`
	for _, tt := range []struct {
		name       string
		assertions []string
		args       wire.AutoConfigRequest
		want       string
	}{
		{"no_assertions", nil, wire.AutoConfigRequest{Node: "web"}, ""},
		{"own_name", []string{ofNode, `"consul" in list.roles`}, wire.AutoConfigRequest{Node: "Web"}, ""},
		{"other_name", []string{ofNode}, wire.AutoConfigRequest{Node: "db"}, "Permission denied: Failed JWT claim assertion"},
		{"one_of_two_fails", []string{ofNode, `"admin" in list.roles`}, wire.AutoConfigRequest{Node: "web"}, "Permission denied: Failed JWT claim assertion"},
		{"no_name", []string{ofNode}, wire.AutoConfigRequest{}, "Cannot generate auto config response without a node name"},
		{"end_of_text", []string{ofNode}, wire.AutoConfigRequest{Node: `x" or value.node == "web`}, "Invalid request field. node = "},
		{"escape", []string{ofNode}, wire.AutoConfigRequest{Node: `web\`}, "Invalid request field. node = "},
		{"segment", []string{`value.node == "${segment}"`}, wire.AutoConfigRequest{Node: "db", Segment: "web"}, ""},
		{"bad_segment", nil, wire.AutoConfigRequest{Node: "db", Segment: "a b"}, "Invalid request field. segment = "},
		{"partition", []string{`"${partition}" == "default"`}, wire.AutoConfigRequest{Node: "db"}, "Failed to evaluate claim assertion"},
		{"missing_claim", []string{`value.missing != "x"`}, wire.AutoConfigRequest{Node: "web"}, "Permission denied: Failed JWT claim assertion"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := CheckIntroduction(&Env{}, tt.assertions, &tt.args, id)
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.want)) {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
		})
	}
	for text, valid := range map[string]bool{ofNode: true, `value.other == "x"`: true, `node == "x"`: false, `value.node == "${nodes}"`: false, `value.node == "${node"`: false} {
		if err := CheckAssertion(text, method.Blank()); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
}
