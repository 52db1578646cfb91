package render

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestMapItems checks that a list is copied before an item is replaced, and is not copied if all
// items stay the same.
func TestMapItems(t *testing.T) {
	withTags := &wire.ServiceNode{Node: "a", ServiceTags: []string{"x"}}
	withoutTags := &wire.ServiceNode{Node: "b"}
	state := wire.ServiceNodes{withTags, withoutTags}

	got := MapItems(state, instanceWithTags)
	if got[0] != withTags || got[1] == withoutTags || got[1].ServiceTags == nil || got[1].Node != "b" {
		t.Errorf("MapItems = %+v", got)
	}
	if state[1] != withoutTags || withoutTags.ServiceTags != nil {
		t.Error("the state was changed")
	}
	unchanged := wire.ServiceNodes{withTags}
	if got := MapItems(unchanged, instanceWithTags); &got[0] != &unchanged[0] {
		t.Error("a list was copied although no item changed")
	}
	if got := MapItems(wire.ServiceNodes(nil), instanceWithTags); got == nil {
		t.Error("nil was not replaced by an empty list")
	}
}
