package supervisor

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestFeaturesAreListed finds a missing entry before dispatch.Feature panics.
func TestFeaturesAreListed(t *testing.T) {
	files, err := filepath.Glob("../actors/lib/request/operations/*.go")
	agenttest.Check(t, err)
	var used []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		agenttest.Check(t, err)
		for _, m := range regexp.MustCompile(`dispatch\.Feature\[(\w+)\]`).FindAllStringSubmatch(string(text), -1) {
			used = append(used, m[1])
		}
	}
	slices.Sort(used)
	used = slices.Compact(used)
	for name, features := range map[string][]any{"builder.features": newFullBuilder(t).features(), "operations.WithoutActors": operations.WithoutActors()} {
		var listed []string
		for _, f := range features {
			listed = append(listed, reflect.TypeOf(f).Elem().Name())
		}
		slices.Sort(listed)
		if !slices.Equal(listed, used) {
			t.Errorf("%s lists %v, but the operations use %v", name, listed, used)
		}
	}
}
