package acl

import (
	"fmt"
	"testing"
)

func classWith(t *testing.T, rules string, anonymous bool) Class {
	t.Helper()
	c, ok := ClassOf(&Grant{Rights: Compile([]NamedPolicy{{Name: "p", Policy: ParseStored(rules)}}, Options{}).Rights(), Anonymous: anonymous})
	if !ok {
		t.Fatal("the rights have no class")
	}
	return c
}

func TestDecisions(t *testing.T) {
	const web, all = `service "web" { policy = "read" }`, `service_prefix "" { policy = "read" }`
	asks := func(names ...string) func(Rights) {
		return func(r Rights) {
			for _, n := range names {
				r.Allows(ServiceRead(n))
			}
		}
	}
	var many []string
	for i := range maxDecisions + 1 {
		many = append(many, fmt.Sprint(i))
	}
	for name, tt := range map[string]struct {
		read      func(Rights)
		rules     string // of the other class; the read is that of web
		anonymous bool
		hold      bool
	}{
		"nothing is asked":      {asks(), all, false, true},
		"the rules agree":       {asks("web", "web"), all, false, true},
		"another is denied":     {asks("web", "db"), web + ` node "a" { policy = "write" }`, false, true},
		"another is allowed":    {asks("web", "db"), all, false, false},
		"the anonymous token":   {asks("web"), all, true, false},
		"too many are asked":    {asks(many...), web + ` node "a" { policy = "write" }`, false, false},
		"the same one is asked": {asks(append(make([]string, maxDecisions), "web")...), all + ` service "" { policy = "deny" }`, false, true},
		"a rule is named":       {func(r Rights) { r.(*Grant).Explain(ServiceRead("web")) }, all, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			rights, decisions := classWith(t, web, false).Record()
			tt.read(rights)
			other := classWith(t, tt.rules, tt.anonymous)
			for range 2 { // the second time from memory
				if got := decisions.HoldFor(other); got != tt.hold {
					t.Errorf("the decisions hold for the other class: %v, want %v", got, tt.hold)
				}
			}
		})
	}
	if rights, decisions := (Class{rights: Everything}).Record(); rights != Everything || decisions.HoldFor(classWith(t, all, false)) {
		t.Error("what a caller sees who may do everything was given to another one")
	}
}

func TestDecisionsAreReused(t *testing.T) {
	read := func(names ...string) *Decisions {
		rights, d := classWith(t, `service "web" { policy = "read" }`, false).Record()
		for _, n := range names {
			rights.Allows(ServiceRead(n))
		}
		return d
	}
	first := read("web", "db")
	if read("web", "db").Or(first) != first || read("web").Or(first) == first || (*Decisions)(nil).Or(first) != nil {
		t.Error("Or returns the wrong decisions")
	}
}
