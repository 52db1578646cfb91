package credentials

import (
	"os"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
)

func TestInit(t *testing.T) {
	t.Chdir(t.TempDir())
	run := func(line string, status int, want string) string {
		t.Helper()
		ui := hcli.NewMockUi()
		got := newInitCommand(ui).Run(strings.Fields(line))
		output := ui.OutputWriter.String() + ui.ErrorWriter.String()
		if got != status || !strings.Contains(output, want) {
			t.Fatalf("%s: status %d, want %d and %q in\n%s", line, got, status, want, output)
		}
		return output
	}
	read := func(path string) *enroll.Token {
		t.Helper()
		token, err := enroll.ReadToken(path)
		if info, _ := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
			t.Fatal(path, err)
		}
		return token
	}
	run("-datacenter=a.b s", 1, "datacenter")
	output := run("-datacenter=West -domain=Example.org -ephemeral s", 0, "ephemeral")
	server, client := read("s/server.token"), read("s/client.token")
	if client.Initial != nil || client.Pin != server.Pin || client.Datacenter != "west" || client.Domain != "example.org." {
		t.Errorf("the client agents' token is %+v", client)
	}
	if strings.Contains(output, server.Initial.ManagementToken) || enroll.ContainsToken(output) {
		t.Errorf("the output has a secret:\n%s", output)
	}
	run("s", 0, "nothing was changed")
	if err := os.Remove("s/ca.pem"); err != nil {
		t.Fatal(err)
	}
	run("s", 1, "use a new directory")
	if read("s/server.token").ID != server.ID {
		t.Error("the secrets were replaced")
	}
}
