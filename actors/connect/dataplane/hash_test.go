package dataplane_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestConnectionsAreHashedBySource(t *testing.T) {
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api#a", "tcp", free[0], echo(t, "a"))
	m.add("api#b", "tcp", free[1], echo(t, "b"))
	u := to(m.domain, "api", "tcp", free[2], free[0], free[1])
	u.Chain.Nodes["r"].LoadBalancer = &api.LoadBalancer{Policy: "maglev", HashPolicies: []api.HashPolicy{{SourceIP: true}}}
	m.add("web", "tcp", 0, 1, u)
	m.run()
	awaitListening(t, free...)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	reached := map[string]bool{}
	for range 30 {
		resp, err := client.Get(fmt.Sprint("http://127.0.0.1:", free[2]))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		reached[string(body)] = true
	}
	if len(reached) != 1 {
		t.Errorf("one client's connections reached %v", reached)
	}
}
