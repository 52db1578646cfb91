package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckHasOneTarget(t *testing.T) {
	for keys, rejected := range map[string]bool{
		`tcp = "a:1", tcp = "a:2"`:                    true,
		`http = "http://a", HTTP = "http://b"`:        true,
		`args = ["a"], script_args = ["b"]`:           true,
		`tcp = "a:1", tcp = "a:1"`:                    false,
		`args = ["a"], script_args = []`:              false,
		`tcp = "", tcp = "a:1"`:                       false,
		`tcp = "a:1", timeout = "1s", timeout = "2s"`: false,
	} {
		text := `service { name = "web", check { interval = "5s", ` + keys + ` } }`
		_, _, problems := decode(AnyHost(), "a.hcl", formatHCL, []byte(text))
		if got := fmt.Sprint(problems); rejected != (len(problems) > 0) || rejected && !strings.Contains(got, "define one check for each") {
			t.Errorf("%s: the problems are %s", keys, got)
		}
	}
}
