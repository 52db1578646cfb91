package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestInteropClientAgentFollowsPolicyChange restarts only the server.
func TestInteropClientAgentFollowsPolicyChange(t *testing.T) {
	tier.Long(t)
	for release, binary := range serverBinaries() {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "acl.hcl")
			configure := func(policy string) {
				agenttest.Check(t, os.WriteFile(file, []byte(`acl { enabled = true, default_policy = "`+policy+`" }`), 0o600))
			}
			configure("allow")
			server := agenttest.StartServer(t, agenttest.Options{Name: "server", Binary: binary, Args: []string{"-config-file", file}})
			client := agenttest.Start(t, agenttest.Options{Name: "client", Args: agenttest.RetryJoin([]string{server.LANAddr})})
			client.AwaitOutput("learned the servers' default policies")
			for _, policy := range []string{"deny", "allow"} {
				server.Kill()
				configure(policy)
				server.Restart()
				client.Await("the client agent applies "+policy, func() bool {
					_, err := client.Client().Agent().Self()
					return (err == nil) == (policy == "allow")
				})
			}
			agenttest.Retry(t, "check an intention", func() error {
				allowed, _, err := client.Client().Connect().IntentionCheck(&api.IntentionCheck{Source: "web", Destination: "db"}, nil)
				if err == nil && !allowed {
					return errors.New("it is denied")
				}
				return err
			})
		})
	}
}
