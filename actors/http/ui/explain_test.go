package ui

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// TestSuggestedRules checks that each rule that Explain can suggest is valid.
func TestSuggestedRules(t *testing.T) {
	for _, resource := range protected {
		for _, access := range accesses {
			for _, name := range []string{"", "a"} {
				if _, err := acl.ParseRight(resource, access, name); err != nil {
					continue
				}
				if _, err := acl.Parse(ruleFor(resource, access, name)); err != nil {
					t.Errorf("%s: %v", ruleFor(resource, access, name), err)
				}
			}
		}
	}
	if got := ruleFor("key", "read", ""); got != `key_prefix "" { policy = "read" }` {
		t.Errorf("the rule for an empty key is %s", got)
	}
}
