package platforms

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var (
	launcher = flag.String("launcher", "", "the `PROGRAM` that runs -binary, such as qemu-arm")
	binary64 = flag.String("binary64", "", "the `PATH` of a 64-bit build for this machine; set it only if -binary has 32 bits")
	wine     = flag.Bool("wine", false, "the tests run under Wine")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *agenttest.Binary == "" {
		agenttest.Main(m)
	}
	os.Exit(m.Run())
}

// launch makes the launcher run the command.
func launch(cmd *exec.Cmd) {
	if *launcher != "" {
		wrapped := exec.Command(*launcher, cmd.Args...)
		cmd.Path, cmd.Args, cmd.Err = wrapped.Path, wrapped.Args, wrapped.Err
	}
	allowInterrupt(cmd)
}

// tempDir is t.TempDir, except under Wine 8, where os.RemoveAll fails. There the directory is removed with Wine's installation.
func tempDir(t *testing.T) string {
	t.Helper()
	if !*wine {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("", "platforms") //nolint:usetesting // see above
	agenttest.Check(t, err)
	return dir
}

// start starts an agent with the binary under test.
func start(t *testing.T, o agenttest.Options) *agenttest.Agent {
	t.Helper()
	o.Binary, o.Launch, o.DataDir = *agenttest.Binary, launch, filepath.Join(tempDir(t), "data")
	return agenttest.Start(t, o)
}

// startServer starts a cluster of one server, "n1".
func startServer(t *testing.T, env ...string) *agenttest.Agent {
	t.Helper()
	a := start(t, agenttest.Options{Name: "n1", Args: agenttest.Bootstrap("-enable-script-checks"), Env: env})
	a.AwaitRegistered(1)
	return a
}

// consul runs a command of the binary under test, which must succeed, and returns its output.
func consul(t *testing.T, a *agenttest.Agent, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), agenttest.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, cmp.Or(*agenttest.Binary, "consul"), args...)
	cmd.Env = append(os.Environ(), "CONSUL_RPC_ADDR="+a.RPCAddr, "CONSUL_HTTP_ADDR="+a.HTTPAddr)
	launch(cmd)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func wantContains(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%q is missing from:\n%s", want, got)
	}
}
