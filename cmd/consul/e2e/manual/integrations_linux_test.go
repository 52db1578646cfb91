package manual

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// integrationsPage needs programs that only `make integrations` installs.
const integrationsPage = "docs/guides/integrations.md"

var programs = flag.String("programs", "", "the `DIRECTORY` with Nomad, Vault and the other programs of "+integrationsPage)

// TestIntegrations prepares a machine, runs the guide on it, and checks what the guide has set up.
func TestIntegrations(t *testing.T) {
	var steps []step
	for _, path := range []string{"testdata/integrations_machine.md", root + "/" + integrationsPage, "testdata/integrations_checks.md"} {
		p, err := readPage(path)
		check(t, err)
		steps = slices.Concat(steps, p.steps)
	}
	if *programs == "" {
		t.Skip("needs other programs; run `make integrations`")
	}
	for _, name := range []string{"nomad", "traefik", "consul-template", "vault", "patroni", "postgres"} {
		_, err := exec.LookPath(filepath.Join(*programs, name))
		check(t, err)
	}
	t.Setenv("PATH", *programs+":"+os.Getenv("PATH")+":/usr/sbin")
	play(t, steps, ownProcesses)
}
