package e2e

import (
	"bufio"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestMonitorEnds checks over RPC and HTTP that a graceful leave is no error, and that a crash still is one.
func TestMonitorEnds(t *testing.T) {
	t.Parallel()
	for _, graceful := range []bool{true, false} {
		for _, protocol := range []string{"rpc", "http"} {
			a := agenttest.StartServer(t, agenttest.Options{})
			cmd := exec.Command("consul", "monitor", "-"+protocol+"-addr", map[string]string{"rpc": a.RPCAddr, "http": a.HTTPAddr}[protocol])
			pipe, err := cmd.StdoutPipe()
			agenttest.Check(t, err)
			cmd.Stderr = cmd.Stdout
			agenttest.Check(t, cmd.Start())
			lines := bufio.NewReader(pipe)
			_, err = lines.ReadString('\n')
			agenttest.Check(t, err)
			want := "Error monitoring the agent"
			if graceful {
				want = "leave: drain DNS queries"
				a.Interrupt()
			} else {
				a.Kill()
			}
			output, err := io.ReadAll(lines)
			agenttest.Check(t, err)
			err = cmd.Wait()
			if (err == nil) != graceful || !strings.Contains(string(output), want) {
				t.Errorf("over %s, graceful %v: the monitor ended with %v, want %q in:\n%s", protocol, graceful, err, want, output)
			}
		}
	}
}

// TestActorTreeHidesCheckIDs lists the tree with a management token, and with one that may only read the agent.
func TestActorTreeHidesCheckIDs(t *testing.T) {
	t.Parallel()
	const manager, reader = "6f1c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a01", "6f1c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a02"
	a := agenttest.StartServer(t, agenttest.Options{Token: manager, Args: []string{"-hcl",
		`acl { enabled = true default_policy = "deny" tokens { initial_management = "` + manager + `" default = "` + reader + `" } }`}})
	a.AwaitRegistered(1)
	_, _, err := a.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: "reader", Rules: `agent_prefix "" { policy = "read" }`}, nil)
	agenttest.Check(t, err)
	_, _, err = a.Manager().ACL().TokenCreate(&api.ACLToken{SecretID: reader, Policies: []*api.ACLTokenPolicyLink{{Name: "reader"}}}, nil)
	agenttest.Check(t, err)
	check := &api.AgentCheckRegistration{Name: "pay/roll$1", AgentServiceCheck: api.AgentServiceCheck{TTL: "1m"}}
	agenttest.Check(t, a.Manager().Agent().CheckRegister(check))

	expect := func(want string, args ...string) {
		agenttest.Retry(t, "the tree with "+want, func() error {
			output, _ := exec.Command("consul", append([]string{"actors", "-tree"}, args...)...).CombinedOutput() // an error is in the output
			if !strings.Contains(squeezeTree(string(output)), want) {
				return errors.New(string(output))
			}
			return nil
		})
	}
	expect("health pay/roll$1 coordinate", "-http-addr", a.HTTPAddr, "-token", manager)
	expect("health (hidden) coordinate", "-http-addr", a.HTTPAddr)
	expect("health (hidden) coordinate", "-rpc-addr", a.RPCAddr)
	agenttest.Check(t, a.Manager().Agent().CheckDeregister(check.Name))
	expect("health coordinate", "-rpc-addr", a.RPCAddr)
}

// squeezeTree reduces the output of `consul actors -tree` to the names.
func squeezeTree(output string) (names string) {
	for line := range strings.Lines(output) {
		name, _, _ := strings.Cut(strings.TrimLeft(line, "│├└─ "), " ")
		names += name + " "
	}
	return names
}
