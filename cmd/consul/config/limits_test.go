package config

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

func TestLimits(t *testing.T) {
	parse := func(format, text string) error {
		if _, bad := parse("a", format, []byte(text)); bad != nil {
			return bad
		}
		return nil
	}
	actortest.TryLimits(t, "configuration", map[string]func(n int) error{
		"file": func(n int) error { return parse(formatHCL, strings.Repeat(" ", n)) },
		"levels of HCL or JSON": func(n int) error {
			if err := parse(formatJSON, `{"a": `+strings.Repeat("[", n-1)+strings.Repeat("]", n-1)+"}"); err != nil {
				return err
			}
			return parse(formatHCL, "a = "+strings.Repeat("[", n)+strings.Repeat("]", n))
		},
	})
}
