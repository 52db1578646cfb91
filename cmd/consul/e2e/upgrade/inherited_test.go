package upgrade

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

const inheritedRoot = "11111111-aaaa-4aaa-8aaa-111111111111"

// serverBinaries returns this release, and the previous one and Consul if the flags name them.
func serverBinaries() map[string]string {
	all := map[string]string{"current": current, "previous": *previous, "consul": *agenttest.ConsulBinary}
	maps.DeleteFunc(all, func(_, binary string) bool { return binary == "" })
	return all
}

// inheritance is the configuration of a server and its client agent, and what the client agent must then deny by default.
type inheritance struct {
	server, client       string
	requests, intentions bool
	notInConsul          bool
}

// TestInteropInheritedDefaults runs a client agent of this release with each kind of server that is available.
func TestInteropInheritedDefaults(t *testing.T) {
	tier.Long(t)
	policy := func(p string) string {
		return fmt.Sprintf("acl { enabled = true, default_policy = %q, tokens { initial_management = %q } }\n", p, inheritedRoot)
	}
	const enabled = `acl { enabled = true }`
	cases := map[string]inheritance{
		"deny":           {server: policy("deny"), client: enabled, requests: true, intentions: true},
		"nothing_set":    {server: policy("deny"), requests: true, intentions: true},
		"allow":          {server: policy("allow"), client: enabled},
		"no_acls":        {},
		"explicit_allow": {server: policy("deny"), client: `acl { enabled = true, default_policy = "allow" }`},
		"mesh_denies":    {server: `default_intention_policy = "deny"`, intentions: true, notInConsul: true},
		"mesh_allows":    {server: policy("deny") + `default_intention_policy = "allow"`, client: enabled, requests: true, notInConsul: true},
	}
	for release, binary := range serverBinaries() {
		for name, c := range cases {
			if release != "consul" || !c.notInConsul {
				t.Run(release+"/"+name, func(t *testing.T) { t.Parallel(); c.run(t, binary) })
			}
		}
	}
}

func (c inheritance) run(t *testing.T, serverBinary string) {
	server := agenttest.StartServer(t, agenttest.Options{
		Name: "server", Binary: serverBinary, Token: inheritedRoot, Args: []string{"-hcl", "connect { enabled = true }", "-hcl", c.server},
	})
	client := agenttest.Start(t, agenttest.Options{Name: "client", GRPC: true, Token: inheritedRoot, Args: append(
		agenttest.RetryJoin([]string{server.LANAddr}), "-hcl", c.client, "-hcl", fmt.Sprintf("acl { tokens { agent = %q } }", inheritedRoot),
	)})
	var roots *api.CARootList
	client.Await("the mesh CA", func() bool {
		roots, _, _ = client.Manager().Agent().ConnectCARoots(nil)
		return roots != nil && len(roots.Roots) > 0
	})
	decision, err := client.Manager().Agent().ConnectAuthorize(&api.AgentAuthorizeParams{
		Target: "db", ClientCertURI: "spiffe://" + roots.TrustDomain + "/ns/default/dc/dc1/svc/web",
	})
	agenttest.Check(t, err)
	if decision.Authorized == c.intentions {
		t.Errorf("authorize: %+v", decision)
	}
	for _, plane := range meshtest.Planes(*agenttest.Envoy) {
		c.checkProxy(t, client, plane)
	}
	checkRequests := func(when string) {
		if _, err := client.Client().Agent().Self(); (err != nil) != c.requests {
			t.Errorf("a request without a token %s: %v", when, err)
		}
	}
	checkRequests("while the server runs")
	server.Kill()
	client.Terminate()
	client.Wait()
	client.Restart()
	checkRequests("after a restart during an outage")
}

// checkProxy calls a service from one caller that an intention allows, and then from one that has none.
func (c inheritance) checkProxy(t *testing.T, client *agenttest.Agent, plane string) {
	proxies, db := meshtest.Proxies{Agent: client}, "db-"+plane
	proxies.RegisterWithSidecar(t, db, meshtest.ServeHTTP(t, func(http.ResponseWriter, *http.Request) {}))
	proxies.Start(t, plane, "-sidecar-for", db, "-token", inheritedRoot)
	client.WriteConfig(t, &api.ServiceIntentionsConfigEntry{
		Kind: api.ServiceIntentions, Name: db, Sources: []*api.SourceIntention{{Name: "listed-" + plane, Action: api.IntentionActionAllow}},
	})
	caller := func(name string) func() error {
		port := agenttest.FreePort(t)
		proxies.RegisterWithSidecar(t, name, agenttest.FreePort(t), api.Upstream{DestinationName: db, LocalBindPort: port})
		proxies.Start(t, meshtest.BuiltIn, "-sidecar-for", name, "-token", inheritedRoot)
		return func() error {
			once := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
			response, err := once.Get("http://" + meshtest.At(port))
			if err != nil {
				return err
			}
			return response.Body.Close()
		}
	}
	listed, unlisted := caller("listed-"+plane), caller("unlisted-"+plane)
	agenttest.Retry(t, plane+" admits a caller with an intention", listed)
	agenttest.Retry(t, plane+" applies the default", func() error {
		err := unlisted()
		switch {
		case !c.intentions:
			return err
		case err == nil:
			t.Fatalf("%s admits a caller without an intention", plane)
		case !errors.Is(err, syscall.ECONNREFUSED): // the caller's proxy is listening
			return nil
		}
		return err
	})
}
