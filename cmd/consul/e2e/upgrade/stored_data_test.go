package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestDataOfReleases starts a cluster from the whole data directories that a release wrote. Never regenerate them.
//
// The server s1 and the client agent c1 ran on the first two hosts of a test network, and were killed. The objects named "before" are in a
// snapshot, and those named "after" only in the log. The gossip key and the agent tokens are only in the directories, and the mesh CA is
// valid until after 2100. responses.json has the release's last responses by path, without the default partitions and zero times that
// only 0.1.0 printed for an intention.
func TestDataOfReleases(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	acls := append(agenttest.ACLs(token), "-hcl", "acl { enable_token_persistence = true }")
	for release, args := range map[string][]string{"0.1.0": nil, "0.2.0": acls, "0.9.0": acls} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			n, err := network.New(t, 2)
			agenttest.Require(t, err)
			dir := unzip(t, "testdata/data-"+release+".zip")
			on := func(host int, name string) agenttest.Options {
				return agenttest.Options{
					Name: name, DataDir: filepath.Join(dir, name), Host: n.Hosts[host], Addr: n.Hosts[host].IP, Client: "127.0.0.1",
					Token: token, Ports: agenttest.Ports{SerfWAN: -1}, Args: args,
				}
			}
			server := agenttest.StartServer(t, on(0, "s1"))
			_, err = server.Manager().Catalog().Deregister(&api.CatalogDeregistration{Node: "c1"}, nil) // so that only c1's disk has the service
			agenttest.Check(t, err)
			client := agenttest.Start(t, on(1, "c1"))
			agenttest.Retry(t, "c1 registers its stored service and check", func() error {
				found, _, err := client.Manager().Health().Checks("web", nil)
				if len(found) != 1 || found[0].Status != api.HealthPassing || found[0].Output != "stored" {
					return errors.Join(err, fmt.Errorf("the checks of web are %+v", found))
				}
				return nil
			})
			checkResponses(t, client, filepath.Join(dir, "responses.json"))
			_, _, err = client.Manager().Agent().ConnectCALeaf("web", nil)
			agenttest.Check(t, err)
			if keys, err := client.Manager().Operator().KeyringList(nil); err != nil || len(keys) != 1 || len(keys[0].Keys) != 1 {
				t.Errorf("the gossip keys are %+v (%v), want the stored one", keys, err)
			}
		})
	}
}

// checkResponses repeats the requests in a file, and compares the responses.
func checkResponses(t *testing.T, a *agenttest.Agent, file string) {
	text, err := os.ReadFile(file)
	var responses map[string]any
	agenttest.Check(t, errors.Join(err, json.Unmarshal(text, &responses)))
	for path, want := range responses {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.HTTPAddr+path, nil)
		agenttest.Check(t, err)
		req.Header.Set("X-Consul-Token", token)
		resp, err := a.HTTPClient().Do(req)
		agenttest.Check(t, err)
		var got any
		if err := errors.Join(json.NewDecoder(resp.Body).Decode(&got), resp.Body.Close()); err != nil || !includes(got, want) {
			t.Errorf("%s returns %v (%v), want %v", path, got, err, want)
		}
	}
}

// includes reports whether two JSON values are equal, apart from the fields that only got has.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if !includes(fields[name], value) {
				return false
			}
		}
		return fields != nil
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, includes)
	}
	return got == want
}
