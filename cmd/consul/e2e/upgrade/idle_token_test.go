package upgrade

import (
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestInteropIdleTokensInOutage deletes one of two idle tokens, and stops the only server that has them. They are cached by a client
// agent whose own token does not exist, and by a secondary datacenter's server.
func TestInteropIdleTokensInOutage(t *testing.T) {
	tier.Long(t)
	for release, binary := range serverBinaries() {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			const common = `primary_datacenter = "dc1", acl { enabled = true, default_policy = "deny", token_ttl = "2s" }`
			server := agenttest.StartServer(t, agenttest.Options{
				Name: "server", Binary: binary, Token: inheritedRoot, Args: append(agenttest.ACLs(inheritedRoot), "-hcl", common),
			})
			caches := []*agenttest.Agent{
				agenttest.Start(t, agenttest.Options{Name: "client", Args: append(
					agenttest.RetryJoin([]string{server.LANAddr}), "-hcl", common, "-hcl", `acl { tokens { agent = "unknown" } }`,
				)}),
				agenttest.Start(t, agenttest.Options{Name: "secondary", Args: agenttest.Bootstrap("-datacenter", "dc2", "-retry-join-wan", server.WANAddr, "-hcl", common)}),
			}
			use := func(a *agenttest.Agent, token *api.ACLToken) error {
				_, err := a.Client().Agent().ServicesWithFilterOpts("", &api.QueryOptions{Token: token.SecretID})
				return err
			}
			create := func() (token *api.ACLToken) {
				agenttest.Retry(t, "create a token", func() (err error) {
					token, _, err = server.Manager().ACL().TokenCreate(new(api.ACLToken), nil)
					return err
				})
				for _, a := range caches {
					agenttest.Retry(t, "use a new token at "+a.Name, func() error { return use(a, token) })
				}
				return token
			}
			valid, deleted := create(), create()
			_, err := server.Manager().ACL().TokenDelete(deleted.AccessorID, nil)
			agenttest.Check(t, err)
			realtime.Sleep(6 * time.Second) // the tokens must be idle for longer than their TTL
			server.Kill()
			for _, a := range caches {
				if use(a, deleted) == nil {
					t.Errorf("%s accepts the deleted token", a.Name)
				}
				agenttest.Retry(t, "use the valid token at "+a.Name, func() error { return use(a, valid) })
			}
		})
	}
}
