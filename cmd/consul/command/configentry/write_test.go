package configentry

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// Consul 1.16 rejects a field that it does not know, even if it is empty.
func TestWriteOmitsEmptyNewerFields(t *testing.T) {
	newer := []string{`"RetryFilter"`, `"TimeoutFilter"`, `"JWT"`, `"ExtProc"`, `"ExtAuthz"`, `"ResponseFilters"`, `"SDS"`, `"Hash"`}
	for _, test := range []struct{ entry, want string }{
		{`{"Kind":"http-route","Name":"r","Rules":[{"Services":[{"Name":"web"}]}]}`, `"Name":"web"`},
		{`{"Kind":"http-route","Name":"r","Rules":[{"Filters":{"RetryFilter":{"NumRetries":3}}}]}`, `"RetryFilter":{"NumRetries":3`},
		{`{"Kind":"api-gateway","Name":"g","Listeners":[{"Name":"l","Port":80,"Protocol":"http"}]}`, `"Port":80`},
	} {
		file := filepath.Join(t.TempDir(), "entry.json")
		agenttest.Check(t, os.WriteFile(file, []byte(test.entry), 0o600))
		t.Chdir(filepath.Dir(file))
		for _, flags := range []string{"", "-cas -modify-index=7"} {
			status, _, stderr, requests := clitest.Run(t, Commands, "config write entry.json "+flags, map[string]string{"PUT /v1/config": "true"})
			request := strings.Join(requests, "\n")
			if status != 0 || !strings.Contains(request, test.want) || strings.Contains(request, "cas=7") != (flags != "") {
				t.Errorf("%s %s: exit status %d, stderr %q, request %s", test.entry, flags, status, stderr, request)
			}
			for _, field := range newer {
				if strings.Contains(request, field) && !strings.Contains(test.entry, field) {
					t.Errorf("%s has the field %s", request, field)
				}
			}
		}
	}
}
