package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// TestBlankSelectorsSendNothing also fails if the table names a command or flag that does not exist.
func TestBlankSelectorsSendNothing(t *testing.T) {
	lines := []string{"lock / true", "lock jobs _", "exec _", "force-leave _", "intention delete web _", "kv import -prefix=/ a:_1", "event -name=a -node=_"}
	for name, selectors := range cli.CommandSelectors {
		operands := map[string]string{"apply": " a", "diff": " a", "export": " a", "exec": " true", "kv import": " a:_1", "operator feature set": " a enabled"}[name]
		for _, flag := range selectors.Flags {
			lines = append(lines, name+" -"+flag+"="+operands)
		}
		if selectors.Operands > 0 {
			lines = append(lines, name+strings.Repeat(" _", selectors.Operands))
		}
	}
	for _, line := range lines {
		status, _, stderr, requests := clitest.Run(t, commands, line, nil)
		if status == 0 || len(requests) > 0 || !strings.Contains(stderr, "names nothing") {
			t.Errorf("%s: exit status %d after %q: %s", line, status, requests, stderr)
		}
	}
}

func TestHonestEmptyValues(t *testing.T) {
	for line, want := range map[string]string{
		"maint -enable -reason= -token= -token-file=":     "PUT /v1/agent/maintenance",
		"event -name=deploy -datacenter= _":               "PUT /v1/event/fire/deploy",
		"kv put key _":                                    "PUT /v1/kv/key",
		"kv get -recurse /":                               "GET /v1/kv/?recurse",
		"kv export /":                                     "GET /v1/kv/?recurse",
		"catalog nodes -filter=":                          "GET /v1/catalog/nodes",
		"services register -name=web -address= -port=80":  "PUT /v1/agent/service/register",
		"operator raft remove-peer -id= -address=a.b:800": "DELETE /v1/operator/raft/peer",
	} {
		_, _, stderr, requests := clitest.Run(t, commands, line, nil)
		if !slices.ContainsFunc(requests, func(r string) bool { return strings.HasPrefix(r, want) }) {
			t.Errorf("%s: requests %q, want %q: %s", line, requests, want, stderr)
		}
	}
}
