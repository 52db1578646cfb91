package operator

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// listPeersCommand shows the peer set.
type listPeersCommand struct{ cli.HTTPCommand }

func newListPeersCommand(ui cli.UI) cli.Command {
	c := &listPeersCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator raft list-peers",
		Summary: "List the Raft peers",
		About: `
Lists the servers in the Raft peer set, with each server's state, voting
status and log position, as known to the server that responds.

With -stale, any server can respond, which helps when there is no leader.`,
		Example: `
$ consul operator raft list-peers
Node  ID                                    Address        State   Voter  RaftProtocol  Commit Index  Trails Leader By
s1    7d3a16c4-9a33-4b0e-9a1c-1c1c5a2a7f0e  10.0.0.1:8300  leader  true   3             1167          -`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *listPeersCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	var set struct {
		api.RaftConfiguration
		NoLeaderBecause string `json:",omitempty"` // our own field, which the client's type does not have
	}
	if _, err := agent.Raw().Query("/v1/operator/raft/configuration", &set, &api.QueryOptions{AllowStale: c.HTTP.Stale}); err != nil {
		return c.Failed("Error getting peers: %s", c.HTTP.Explain(err))
	}
	c.Show(set, peerList(set.Servers))
	if set.NoLeaderBecause != "" {
		c.UI.Warn("No cluster leader: " + cli.Printable(set.NoLeaderBecause))
	}
	return 0
}

// peerList formats the peer set, one server a line.
func peerList(servers []*api.RaftServer) string {
	var leaderIndex uint64 // 0 if unknown
	for _, s := range servers {
		if s.Leader {
			leaderIndex = s.LastIndex
		}
	}
	rows := [][]string{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}}
	for _, s := range servers {
		state, index, behind := "follower", "-", "-"
		if s.Leader {
			state = "leader"
		}
		if s.LastIndex > 0 {
			index = strconv.FormatUint(s.LastIndex, 10)
		}
		if !s.Leader && s.LastIndex > 0 && leaderIndex > 0 {
			behind = commits(leaderIndex - min(s.LastIndex, leaderIndex))
		}
		rows = append(rows, []string{
			cli.Printable(s.Node), cli.Printable(s.ID), cli.Printable(s.Address), state, strconv.FormatBool(s.Voter), cli.Printable(s.ProtocolVersion), index, behind,
		})
	}
	return cli.Align(rows)
}

func commits(n uint64) string {
	if n == 1 {
		return "1 commit"
	}
	return fmt.Sprintf("%d commits", n)
}

// removePeerCommand removes a server from the peer set.
type removePeerCommand struct {
	cli.HTTPCommand
	id, address string
}

func newRemovePeerCommand(ui cli.UI) cli.Command {
	c := &removePeerCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator raft remove-peer",
		Summary: "Remove a server from the Raft peer set",
		About: `
Removes a server from the Raft peer set, by the ID or address that list-peers
shows. Use it for a server that is permanently gone and that Autopilot does
not remove. A live server is added back after a minute; run "consul leave" on
it instead.

The request is rejected if the cluster would lose its quorum.`,
		Example: `
$ consul operator raft remove-peer -id=7d3a16c4-9a33-4b0e-9a1c-1c1c5a2a7f0e
Removed peer with id "7d3a16c4-9a33-4b0e-9a1c-1c1c5a2a7f0e"`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.id, "id", "", "node `ID` of the server")
	c.Flags.StringVar(&c.address, "address", "", "Raft address of the server, as `HOST:PORT`")
	return c
}

// Run implements cli.Command.
func (c *removePeerCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if (c.id == "") == (c.address == "") {
		return c.UsageError(errors.New("needs exactly one of -id and -address"))
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	remove, what, which := agent.Operator().RaftRemovePeerByID, "id", c.id
	if c.address != "" {
		remove, what, which = agent.Operator().RaftRemovePeerByAddress, "address", c.address
	}
	if err := remove(which, nil); err != nil {
		return c.Failed("Error removing peer: %s", c.HTTP.Explain(err))
	}
	c.UI.Output(fmt.Sprintf("Removed peer with %s %q", what, which))
	return 0
}

// transferLeaderCommand transfers leadership to another server.
type transferLeaderCommand struct {
	cli.HTTPCommand
	id string
}

func newTransferLeaderCommand(ui cli.UI) cli.Command {
	c := &transferLeaderCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator raft transfer-leader",
		Summary: "Transfer leadership to another server",
		About: `
Transfers Raft leadership to another voter, and waits until that server is the
leader. Requests that arrive in the meantime are held until then. It fails if
that server is down, or does not catch up within two seconds.`,
		Example: `
$ consul operator raft transfer-leader
Success`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.id, "id", "", "node `ID` of the new leader (default the most up-to-date voter)")
	return c
}

// Run implements cli.Command.
func (c *transferLeaderCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	done, err := agent.Operator().RaftLeaderTransfer(c.id, nil)
	if err == nil && !done.Success {
		err = errors.New("the leader has not changed; see its log for the reason")
	}
	if err != nil {
		return c.Failed("Error transferring leadership: %s", c.HTTP.Explain(err))
	}
	c.UI.Output("Success")
	return 0
}
