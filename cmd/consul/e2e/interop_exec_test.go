package e2e

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestInteropExec has `consul exec` of Consul and of ours run a program on an agent of each, at whose server it may be.
func TestInteropExec(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 1, Options: agenttest.Options{Args: []string{"-hcl", "disable_remote_exec = false"}},
		Customize: func(i int, o *agenttest.Options) { o.Name = []string{"ours", "theirs"}[i] },
	})
	server, client := c.Leader(), c.AddClient(*agenttest.ConsulBinary)
	client.Await("find the server", func() bool {
		peers, err := client.Client().Status().Peers()
		return err == nil && len(peers) == 1
	})
	for _, at := range []*agenttest.Agent{server, client} {
		stdout, stderr, status := at.Consul("exec", "-http-addr="+server.HTTPAddr, "echo one; sleep 3; echo two; exit 4")
		checkExec(t, stdout+stderr, status)
	}
}

// checkExec checks the output of both commands, and the exit status.
func checkExec(t *testing.T, output string, status int) {
	t.Helper()
	for _, want := range []string{
		"    ours: one", "    ours: two", "==> ours: finished with exit code 4",
		"    theirs: one", "    theirs: two", "==> theirs: finished with exit code 4", "2 / 2 node(s) completed / acknowledged",
	} {
		if !strings.Contains(output, want+"\n") {
			t.Errorf("no line %q in\n%s", want, output)
		}
	}
	if status != 2 {
		t.Errorf("exit status %d", status)
	}
}
