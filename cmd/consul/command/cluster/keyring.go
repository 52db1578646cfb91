package cluster

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// maxRelayFactor is the highest relay factor that serf supports.
const maxRelayFactor = 5

// keyringCommand lists and changes the gossip keys of all members.
type keyringCommand struct {
	rpcOrHTTPCommand
	list, listPrimary, local bool
	install, use, remove     string // keys, in base64
	relayFactor              uint
}

func newKeyringCommand(ui cli.UI) cli.Command {
	c := &keyringCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:    "keyring",
		Summary: "Manage gossip encryption keys",
		About: `
Lists or changes the gossip encryption keys on all members of the WAN pool and
of every datacenter's LAN pool. The command must be sent to a server. To
rotate keys without downtime, install the new key, use it, and then remove the
old key. Specify exactly one of -list, -list-primary, -install, -use and
-remove.

If the operation fails on any member, the command shows the member and the
reason, and exits with status 1.`,
		Example: `
$ consul keyring -list
==> Gathering installed encryption keys...

WAN:
  3bQ/6LTGwzjcL1BHFO3eImF/7mWF9Ie5WrYXGB9dYKE= [1/1]

dc1 (LAN):
  3bQ/6LTGwzjcL1BHFO3eImF/7mWF9Ie5WrYXGB9dYKE= [3/3]

$ consul keyring -install=$(consul keygen)`,
	})}
	c.FormatFlag("install", "use", "remove")
	c.Flags.BoolVar(&c.list, "list", false, "list the keys, and how many members have each one")
	c.Flags.StringVar(&c.install, "install", "", "install `KEY` on all members, without using it yet")
	c.Flags.StringVar(&c.use, "use", "", "make the installed `KEY` the primary key, which encrypts messages")
	c.Flags.StringVar(&c.remove, "remove", "", "remove `KEY` from all members; it must not be the primary key")
	c.Flags.UintVar(&c.relayFactor, "relay-factor", 0, fmt.Sprintf(
		"also relay each response through `N` other members, at most %d", maxRelayFactor))
	c.Flags.BoolVar(&c.listPrimary, "list-primary", false, "list the primary keys, and how many members use each one; uses HTTP")
	c.Flags.BoolVar(&c.local, "local-only", false, "list only the keys of the agent's LAN pool; uses HTTP")
	c.onlyHTTP("list-primary")
	c.onlyHTTP("local-only")
	c.alsoRPC("token")
	return c
}

// Run implements cli.Command.
func (c *keyringCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	action, err := c.action()
	if err != nil {
		return c.UsageError(err)
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	if !c.WantsJSON() {
		c.UI.Output("==> " + action.intro)
	}
	answer, err := agent.Keyring(keyringQuery{
		command: action.command, key: action.key, relayFactor: uint8(c.relayFactor), token: c.HTTP.Token,
		primary: c.listPrimary, local: c.local,
	})
	failures := keyringFailures(answer)
	if err != nil && failures == "" {
		return c.Failed("Error: %s", c.HTTP.Explain(err))
	}
	if action.command == agentrpc.ListKeys {
		c.Show(keyringJSON(answer, c.listPrimary), keyringList(answer)) // even if some members have failed
	}
	if failures != "" {
		return c.Failed("%s", failures)
	}
	if action.command != agentrpc.ListKeys {
		c.UI.Output("==> Done!")
	}
	return 0
}

// keyringAction is a request to list or change the keys.
type keyringAction struct {
	command agentrpc.Command
	key     string
	intro   string // printed before the request, which can take some seconds
}

// action returns the action that the flags select, or a usage error.
func (c *keyringCommand) action() (a keyringAction, err error) {
	actions := 0
	c.Flags.Visit(func(f *flag.Flag) {
		switch f.Name {
		case "list":
			a = keyringAction{agentrpc.ListKeys, "", "Gathering installed encryption keys..."}
		case "list-primary":
			a = keyringAction{agentrpc.ListKeys, "", "Gathering installed primary encryption keys..."}
		case "install":
			a = keyringAction{agentrpc.InstallKey, c.install, "Installing new gossip encryption key..."}
		case "use":
			a = keyringAction{agentrpc.UseKey, c.use, "Changing primary gossip encryption key..."}
		case "remove":
			a = keyringAction{agentrpc.RemoveKey, c.remove, "Removing gossip encryption key..."}
		default:
			return
		}
		actions++
	})
	switch {
	case actions != 1:
		return a, errors.New("needs exactly one of -list, -list-primary, -install, -use and -remove")
	case a.command == agentrpc.ListKeys && !c.list && !c.listPrimary:
		return a, errors.New("-list=false selects no operation")
	case c.local && a.command != agentrpc.ListKeys:
		return a, errors.New("-local-only requires -list or -list-primary")
	case a.command != agentrpc.ListKeys && a.key == "":
		return a, errors.New("the key is empty")
	case c.relayFactor > maxRelayFactor:
		return a, fmt.Errorf("-relay-factor must be at most %d", maxRelayFactor)
	}
	return a, nil
}

// keyringList formats a paragraph for each pool, with a line for each key and the number of
// members that have it. For a pool with an error it lists the keys that are known;
// keyringFailures describes the error.
func keyringList(answer *agentrpc.KeyringResponse) string {
	var lines []string
	for _, pool := range pools(answer) {
		keys := slices.DeleteFunc(slices.Clone(answer.Keys), func(k agentrpc.KeyringEntry) bool {
			return k.Datacenter != pool.Datacenter || k.Pool != pool.Pool
		})
		if pool.Error != "" && len(keys) == 0 {
			continue
		}
		lines = append(lines, "", poolName(pool.Datacenter, pool.Pool)+":")
		for _, m := range answer.Messages {
			if pool.Error == "" && m.Datacenter == pool.Datacenter && m.Pool == pool.Pool {
				lines = append(lines, cli.Printable("  ===> "+m.Node+": "+m.Message))
			}
		}
		slices.SortFunc(keys, func(a, b agentrpc.KeyringEntry) int { return cmp.Compare(a.Key, b.Key) })
		for _, k := range keys {
			lines = append(lines, fmt.Sprintf("  %s [%d/%d]", cli.Printable(k.Key), k.Count, pool.NumNodes))
		}
	}
	return strings.Join(lines, "\n")
}

// shownKeyring is a pool's keys with the field names of the HTTP API.
type shownKeyring struct {
	WAN               bool
	Datacenter        string
	Keys, PrimaryKeys map[string]int `json:",omitzero"`
	NumNodes          int
}

// keyringJSON returns the keys of each pool, as PrimaryKeys if primary is set.
func keyringJSON(answer *agentrpc.KeyringResponse, primary bool) (list []shownKeyring) {
	for _, pool := range pools(answer) {
		shown := shownKeyring{WAN: pool.Pool == "WAN", Datacenter: pool.Datacenter, Keys: map[string]int{}, NumNodes: pool.NumNodes}
		for _, k := range answer.Keys {
			if k.Datacenter == pool.Datacenter && k.Pool == pool.Pool {
				shown.Keys[k.Key] = k.Count
			}
		}
		if primary {
			shown.Keys, shown.PrimaryKeys = nil, shown.Keys
		}
		list = append(list, shown)
	}
	return list
}

// keyringFailures formats a paragraph for each pool with an error, with a line for each
// member that has sent a reason. It returns "" if no pool has an error.
func keyringFailures(answer *agentrpc.KeyringResponse) string {
	var lines []string
	for _, pool := range pools(answer) {
		if pool.Error == "" {
			continue
		}
		lines = append(lines, "", cli.Printable(poolName(pool.Datacenter, pool.Pool)+" error: "+pool.Error))
		for _, m := range answer.Messages {
			if m.Datacenter == pool.Datacenter && m.Pool == pool.Pool {
				lines = append(lines, cli.Printable("  "+m.Node+": "+m.Message))
			}
		}
	}
	return strings.Join(lines, "\n")
}

// pools returns the pools in the answer: the WAN pool first, then the others by datacenter.
func pools(answer *agentrpc.KeyringResponse) []agentrpc.KeyringInfo {
	return slices.SortedFunc(slices.Values(answer.Info), func(a, b agentrpc.KeyringInfo) int {
		return cmp.Or(cmp.Compare(b.Pool, a.Pool), cmp.Compare(a.Datacenter, b.Datacenter))
	})
}

func poolName(datacenter, pool string) string {
	if pool == "WAN" {
		return pool
	}
	return cli.Printable(datacenter) + " (" + cli.Printable(pool) + ")"
}
