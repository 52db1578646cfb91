package credentials

import (
	"fmt"
	"net/http"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

type removeCommand struct {
	watchingCommand
	keepJoinToken bool
}

func newRemoveCommand(ui cli.UI) cli.Command {
	c := new(removeCommand)
	c.init(ui, cli.Usage{
		Name:     "credentials remove",
		Operands: "NODE",
		Summary:  "Remove a node and revoke its credentials",
		About: `
Removes a node from the cluster. It revokes the node's certificate, its ACL
tokens and the join token that it used, and rotates the gossip key. For a
server, it also rotates the CA. It requires acl:write.

Pass -keep-join-token if other machines share that token, unless the removed
machine was compromised.

Run it on a different node. To join again, the machine needs a join
token and an empty data directory.`,
		Example: `
$ consul credentials remove -keep-join-token web-3`,
	})
	c.Flags.BoolVar(&c.keepJoinToken, "keep-join-token", false, "do not revoke the join token, although the machine could use it to join again")
	return c
}

// Run implements cli.Command.
func (c *removeCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	node := operands[0]
	if enroll.CheckName(node) != nil {
		return c.Failed("Error: the argument is not a node name; `consul credentials list` shows the names")
	}
	agent, ok := c.connect()
	if !ok {
		return 1
	}
	ctx, stop := cli.SignalContext()
	defer stop()
	var removed credentialrpc.RemoveResponse
	if err := c.write(ctx, agent, credentialsPath+"/node/"+node, nil, &removed); err != nil {
		return c.requestFailed("removing the node", err)
	}
	c.UI.Output(fmt.Sprintf("Removed %s %s, and revoked its certificate and ACL tokens.", credentialrpc.Role(removed.Server, false), node))
	if removed.RevokedJoinTokenID != "" {
		c.UI.Output("Revoked join token " + cli.Printable(removed.RevokedJoinTokenID) + ", which it used to join. Machines that share it need a new one to join.")
	}
	if removed.Server {
		c.UI.Output("The machine's disk still holds the cluster's secrets, including all ACL tokens: erase it, or replace them.")
	}
	c.removed = node
	return c.watch(ctx, agent, credentialrpc.Keys{CA: removed.Server, GossipKey: true})
}

// connect returns a client that sends its writes as DELETE. The official client's Delete takes no parameters and discards the response.
func (c *removeCommand) connect() (*api.Client, bool) {
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if ok {
		cfg.HttpClient.Transport = &cli.ChangingTransport{Next: cfg.HttpClient.Transport, Change: func(r *http.Request) {
			if r.Method == http.MethodPut {
				r.Method = http.MethodDelete
				if c.keepJoinToken {
					r.URL.RawQuery = "keep-join-token"
				}
			}
		}}
	}
	return agent, ok
}
