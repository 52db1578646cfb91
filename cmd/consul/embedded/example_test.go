package embedded_test

import (
	"context"
	"fmt"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/cmd/consul/embedded"
)

// A program starts an in-memory server, uses it with Consul's official client, and leaves.
func ExampleStart() {
	server, err := embedded.Start(context.Background(), embedded.Options{})
	check(err)
	client, err := api.NewClient(&api.Config{Address: server.HTTPAddr})
	check(err)

	_, err = client.KV().Put(&api.KVPair{Key: "greeting", Value: []byte("hello")}, nil)
	check(err)
	pair, _, err := client.KV().Get("greeting", nil)
	check(err)
	fmt.Println(string(pair.Value))

	check(server.Leave())
	// Output: hello
}

// A client agent joins and leaves. Its peer then lists it as left, not as failed.
func ExampleAgent_Leave() {
	ctx := context.Background()
	server, err := embedded.Start(ctx, embedded.Options{})
	check(err)
	client, err := api.NewClient(&api.Config{Address: server.HTTPAddr})
	check(err)
	printStatus := func() {
		members, err := client.Agent().MembersOpts(api.MembersOpts{Filter: `Name == "birch"`})
		check(err)
		fmt.Println("birch:", serf.MemberStatus(members[0].Status))
	}

	birch, err := embedded.Start(ctx, embedded.Options{Args: []string{"-node", "birch", "-server=false", "-join", server.LANAddr}})
	check(err)
	printStatus()

	check(birch.Leave())
	printStatus()

	check(server.Leave())
	// Output:
	// birch: alive
	// birch: left
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
