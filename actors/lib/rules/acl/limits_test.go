package acl_test

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

func TestLimits(t *testing.T) {
	actortest.TryLimits(t, "ACL rules", map[string]func(n int) error{
		"length of new rules": func(n int) error {
			_, err := acl.Parse(strings.Repeat(" ", n))
			return err
		},
		"levels of new rules": func(n int) error {
			_, err := acl.Parse("key = " + strings.Repeat("[", n) + strings.Repeat("]", n))
			if err != nil && !strings.Contains(err.Error(), "nest") {
				return nil // no rules need so many levels
			}
			return err
		},
	})
}
