package credentials

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func newJoinTokenCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "join-token",
		Summary: "Manage tokens for joining a secure cluster",
		About: `
A join token lets a new agent join a cluster that was started with -secure. It
contains the servers' addresses, a pin of their CA, and a secret. The agent
needs it only for its first start, unless it is ephemeral.`,
		Example: `
$ (umask 077 && consul join-token create >join.token)`,
	})
}

type tokenCreateCommand struct {
	command
	body      credentialrpc.CreateTokenBody
	ttl       time.Duration
	ephemeral ephemeralFlags
}

func newTokenCreateCommand(ui cli.UI) cli.Command {
	c := &tokenCreateCommand{command: newCommand(ui, cli.Usage{
		Name:    "join-token create",
		Summary: "Create a join token",
		About: `
Prints a new join token on standard output, and its ID and expiry on standard
error. The token cannot be shown again. It requires acl:write.

Servers hold all of the cluster's secrets, so protect a token for servers like
a management token.

An ephemeral node needs its token again whenever it returns, so with -ephemeral
the default -ttl is one year.`,
		Example: `
$ (umask 077 && consul join-token create -server -uses=2 >join.token)`,
	})}
	c.Flags.BoolVar(&c.body.Server, "server", false, "create a token for servers instead of client agents")
	c.Flags.DurationVar(&c.ttl, "ttl", time.Hour, "the token expires after this `duration`, such as 30m or 168h")
	c.Flags.IntVar(&c.body.MaxUses, "uses", 0, "maximum `number` of agents that may join with it; 0 means no limit")
	c.Flags.StringVar(&c.body.Description, "description", "", "`text` to show in the list of tokens")
	c.ephemeral.define(c.Flags)
	return c
}

// Run implements cli.Command.
func (c *tokenCreateCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	if c.ttl <= 0 {
		return c.UsageError(errors.New("takes a positive -ttl, such as 24h: every join token expires"))
	}
	failedTTL, err := c.ephemeral.value()
	if err != nil {
		return c.UsageError(err)
	}
	if failedTTL > 0 {
		c.body.FailedTTL = failedTTL.String()
	}
	if failedTTL == 0 || cli.IsGiven(c.Flags, "ttl") {
		c.body.TTL = c.ttl.String()
	}
	var token credentialrpc.JoinToken
	if _, err := agent.Raw().Write(tokensPath, c.body, &token, nil); err != nil {
		return c.requestFailed("creating the join token", err)
	}
	start := "consul agent"
	if token.Server {
		start += " -server"
	}
	c.UI.Output(cli.Printable(token.Token))
	c.UI.Warn(fmt.Sprintf("Created join token %s for %ss. It expires at %s.",
		cli.Printable(token.ID), token.Role(), timestamp(token.Expires)))
	c.UI.Warn("Copy it to a file on the new machine, and run there:\n  " + start + " -join-token-file FILE -data-dir DIR")
	if hasOnlyLoopbackServers(token.Token) {
		c.UI.Warn("The servers advertise only loopback addresses, so this token works only on their machine. " +
			"For other machines, restart the servers with -bind and a reachable address or interface name, and create a new token.")
	}
	return 0
}

func hasOnlyLoopbackServers(encoded string) bool {
	token, err := enroll.ParseToken(encoded)
	return err == nil && len(token.Servers) > 0 && !slices.ContainsFunc(token.Servers, func(server string) bool {
		at, _ := netip.ParseAddrPort(server) // a name is not a loopback address
		return !at.Addr().IsLoopback()
	})
}

type tokenListCommand struct{ command }

func newTokenListCommand(ui cli.UI) cli.Command {
	c := &tokenListCommand{command: newCommand(ui, cli.Usage{
		Name:    "join-token list",
		Summary: "List the join tokens",
		About:   "Lists the join tokens without their secrets. An expired token is listed for a week. It requires acl:read.",
		Example: `
$ consul join-token list
ID            Type    Status   Uses  Expires               Description
n4kq7xw2bdfe  server  used up  2/2   2027-01-04T10:00:00Z  rack 2`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *tokenListCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	var tokens []credentialrpc.JoinToken
	switch _, err := agent.Raw().Query(tokensPath, &tokens, nil); {
	case err != nil:
		return c.requestFailed("listing join tokens", err)
	case c.ShowJSON(tokens):
	case len(tokens) == 0:
		c.UI.Warn("There are no join tokens.")
	default:
		c.UI.Output(formatTokens(tokens, time.Now()))
	}
	return 0
}

func formatTokens(tokens []credentialrpc.JoinToken, now time.Time) string {
	rows := [][]string{{"ID", "Type", "Status", "Uses", "Expires", "Description"}}
	for _, t := range tokens {
		rows = append(rows, []string{cli.Printable(t.ID), t.Role(), t.State(now), t.UsesText(), timestamp(t.Expires), cli.Printable(t.Description)})
	}
	return cli.Align(rows)
}

type tokenRevokeCommand struct{ command }

func newTokenRevokeCommand(ui cli.UI) cli.Command {
	return &tokenRevokeCommand{newCommand(ui, cli.Usage{
		Name:     "join-token revoke",
		Operands: "ID|TOKEN",
		Summary:  "Revoke a join token",
		About: `
Revokes a join token, given its ID or the whole token. Use @FILE to read it
from a file, or - for standard input. It requires acl:write.

Agents that have already joined are not affected. To revoke their credentials,
use "consul credentials remove -keep-join-token".`,
		Example: `
$ consul join-token revoke @join.token
Revoked join token n4kq7xw2bdfe.`,
	})}
}

// Run implements cli.Command.
func (c *tokenRevokeCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	if !ok {
		return 1
	}
	text, err := cli.ReadText(operands[0])
	if err != nil {
		return c.Failed("Error reading the join token: %s", err)
	}
	id := strings.TrimSpace(string(text))
	if token, err := enroll.ParseToken(id); err == nil {
		id = token.ID
	}
	if !credentialrpc.IsTokenID(id) { // a damaged token still contains its secret, so neither send nor print it
		return c.Failed("Error: the argument is neither a join token's ID nor a complete token; `consul join-token list` shows the IDs")
	}
	if _, err := agent.Raw().Delete("/v1/join-token/"+id, nil); err != nil {
		return c.requestFailed("revoking the join token", err)
	}
	c.UI.Output("Revoked join token " + id + ".")
	return 0
}
