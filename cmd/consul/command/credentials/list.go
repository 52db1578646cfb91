package credentials

import (
	"cmp"
	"fmt"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func newCredentialsCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "credentials",
		Summary: "Create, rotate and revoke a secure cluster's credentials",
		About: `
In a cluster that was started with -secure, the servers provide each agent with
its certificate, its ACL token and the gossip key. Agents renew their
certificates automatically.`,
		Example: `
$ consul credentials list`,
	})
}

type listCommand struct{ command }

func newListCommand(ui cli.UI) cli.Command {
	c := &listCommand{command: newCommand(ui, cli.Usage{
		Name:    "credentials list",
		Summary: "Show the CA, the running rotation and the enrolled nodes",
		About: `
Shows the agents' CA, the age of the gossip key, and whether each node has the
current keys. It prints no secrets, and requires acl:read.`,
		Example: `
$ consul credentials list`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *listCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	var status credentialrpc.Status
	switch _, err := agent.Raw().Query(credentialsPath, &status, nil); {
	case err != nil:
		return c.requestFailed("listing credentials", err)
	case c.ShowJSON(status):
	default:
		c.UI.Output(formatStatus(&status))
	}
	return 0
}

func formatStatus(s *credentialrpc.Status) string {
	rotation := "none"
	if r := s.Rotation; r.Step != "" {
		rotation = fmt.Sprintf("%s, %s, since %s", r.Keys.Names(), stepName(r.Step), timestamp(r.Since))
	}
	summary := [][]string{
		{"CA pin:", cli.Printable(s.CAPin)},
		{"CA expires:", timestamp(s.CAExpires)},
		{"Gossip key:", "in use since " + timestamp(s.GossipKeyCreated)},
		{"Rotation:", rotation},
	}
	if queued := s.Rotation.Queued.Names(); queued != "" {
		summary = append(summary, []string{"Queued:", queued})
	}
	rows := [][]string{{"Node", "Type", "Status", "Keys", "Enrolled", "Join Token"}}
	for _, n := range s.Nodes {
		enrolled := "-"
		if !n.Enrolled.IsZero() {
			enrolled = timestamp(n.Enrolled)
		}
		rows = append(rows, []string{cli.Printable(n.Node), n.Role(), cli.Printable(n.Member), n.KeysText(), enrolled, cli.Printable(cmp.Or(n.JoinTokenID, "-"))})
	}
	text := cli.Align(summary) + "\n\n" + cli.Align(rows)
	if s.CAStarts.Year() == 1969 && !s.Rotation.Keys.CA { // as version 0.5.0 generated it
		text += "\n\nFirefox rejects this CA, because it is valid from 1969. To replace it, upgrade all servers,\n" +
			"run `consul credentials rotate-ca`, and give your clients the new secure/ca.pem."
	}
	return text
}
