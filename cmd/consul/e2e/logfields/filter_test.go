package logfields

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func monitor(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), agenttest.Patience)
	t.Cleanup(cancel)
	return exec.CommandContext(ctx, "consul", append([]string{"monitor"}, args...)...)
}

func wantFailure(t *testing.T, cmd *exec.Cmd, reason string) {
	t.Helper()
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), reason) || strings.Contains(string(out), "[INFO]") {
		t.Errorf("%v: %v with %q, want no log, and an error with %q", cmd.Args, cmd.ProcessState, out, reason)
	}
}

func TestMonitorFilter(t *testing.T) {
	a := agenttest.StartServer(t, agenttest.Options{})
	register := func(id, name string) {
		agenttest.Check(t, a.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: name}))
		a.AwaitOutput("Synced service '" + id)
	}
	register("recent", "shop")
	streams := map[*exec.Cmd]*bufio.Scanner{}
	for _, transport := range []string{"-rpc-addr=" + a.RPCAddr, "-http-addr=" + a.HTTPAddr} {
		wantFailure(t, monitor(t, transport, "-filter", `service == "shop" annd`), "1:19")
		for _, format := range []string{"-log-json=false", "-log-json"} {
			cmd := monitor(t, transport, format, "-filter", `service_name == "shop"`)
			out, err := cmd.StdoutPipe()
			agenttest.Check(t, err)
			agenttest.Check(t, cmd.Start())
			streams[cmd] = bufio.NewScanner(out)
			if streams[cmd].Scan(); !strings.Contains(streams[cmd].Text(), "Synced service 'recent'") {
				t.Errorf("%v began with %q", cmd.Args, streams[cmd].Text())
			}
		}
	}
	register("other", "web")
	register("later", "shop")
	a.Terminate()
	for cmd, lines := range streams {
		later := false
		for lines.Scan() {
			later = later || strings.Contains(lines.Text(), "'later'")
			if !strings.Contains(lines.Text(), "'later'") && !strings.Contains(lines.Text(), "'recent'") {
				t.Errorf("%v printed %q", cmd.Args, lines.Text())
			}
		}
		if err := cmd.Wait(); err != nil || !later {
			t.Errorf("%v exited with %v; printed the new line: %v", cmd.Args, err, later)
		}
	}
}

func TestAgentThatIgnoresTheFilter(t *testing.T) {
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "[INFO] everything") }))
	defer older.Close()
	wantFailure(t, monitor(t, "-http-addr", older.URL, "-filter", "node == a"), "cannot filter its log")
}
