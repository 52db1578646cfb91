package cluster

import (
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// maxFailure is how many characters of a failure the table shows.
const maxFailure = 80

// actorsCommand lists the actors of a running agent.
type actorsCommand struct {
	rpcOrHTTPCommand
	tree bool
}

func newActorsCommand(ui cli.UI) cli.Command {
	c := &actorsCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:    "actors",
		Summary: "List the agent's internal actors and their state",
		About: `
Lists the agent's internal components (actors) in start order, with each
actor's state, queued and handled messages, restart count, start time and last
failure. Use it to find out which part of an agent is misbehaving. An actor in
the state "hung" is stuck in one message; its last failure says in which, and
since when. Requests bypass the mailboxes, so "Served" counts a listener's
requests. For the catalog, it is the index of the last applied log entry.

With -tree, it shows each actor below its supervisor, with its purpose and the
type of the message that it is handling. "Busy" is its share of the last
minute, estimated from one sample per second. Each check and each proxy has a child actor, whose
name is hidden unless the token can read this node and all services.`,
		Example: `
$ consul actors
Actor  State    Mailbox  Handled  Restarts  Up since              Last failure        Served
logs   running  0        1382     0         2026-03-04T05:06:07Z  -                   -
dns    running  0        12       1         2026-03-04T07:00:01Z  index out of range  90211`,
	})}
	c.FormatFlagOf(cli.Choice{Word: "table", Options: []string{"table", "json"}}, "table, or json, which includes the full text of the last failure")
	c.Flags.BoolVar(&c.tree, "tree", false, "show supervisors and their children, with busy time and current message")
	return c
}

// Run implements cli.Command.
func (c *actorsCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	list, table := agent.Actors, actorsTable
	if c.tree {
		list, table = agent.ActorTree, actorsTree
	}
	actors, err := list()
	if err != nil {
		return c.RequestFailed("listing the actors", err)
	}
	c.Show(actorsJSON(actors), table(actors))
	return 0
}

// actorsTable is a row for each actor, in the order given.
func actorsTable(actors []agentrpc.Actor) string {
	rows := [][]string{{"Actor", "State", "Mailbox", "Handled", "Restarts", "Up since", "Last failure", "Served"}}
	for _, a := range actors {
		rows = append(rows, []string{
			cli.Printable(a.Name),
			cli.Printable(a.State),
			strconv.FormatInt(a.MailboxDepth, 10),
			strconv.FormatInt(a.Handled, 10),
			strconv.Itoa(a.Restarts),
			upSince(a.Since),
			failureLine(a.LastFailure),
			served(a),
		})
	}
	return cli.Align(rows)
}

func served(a agentrpc.Actor) string {
	if a.Served == 0 {
		return "-"
	}
	return strconv.FormatInt(a.Served, 10)
}

// upSince formats Unix nanoseconds as a time in UTC, to the second.
func upSince(nanos int64) string {
	if nanos == 0 {
		return "-"
	}
	return timeOf(nanos).Format(time.RFC3339)
}

// failureLine returns the first line of a failure, shortened to fit the table.
func failureLine(failure string) string {
	if failure == "" {
		return "-"
	}
	line, _, more := strings.Cut(failure, "\n")
	if utf8.RuneCountInString(line) > maxFailure {
		line, more = string([]rune(line)[:maxFailure]), true
	}
	if more {
		line += "..."
	}
	return cli.Printable(line)
}

// actorsJSON has the fields of /v1/agent/actors.
func actorsJSON(actors []agentrpc.Actor) []messages.ActorInfo {
	list := make([]messages.ActorInfo, len(actors))
	for i, a := range actors {
		list[i] = messages.ActorInfo{
			Name:          a.Name,
			State:         messages.ActorState(a.State),
			MailboxDepth:  a.MailboxDepth,
			Handled:       a.Handled,
			Restarts:      a.Restarts,
			Since:         timeOf(a.Since),
			LastFailure:   a.LastFailure,
			LastFailureAt: timeOf(a.LastFailureAt),
			Purpose:       a.Purpose,
			Served:        a.Served,
			Parent:        a.Parent,
			Busy:          a.Busy,
			Message:       a.Message,
		}
	}
	return list
}

// timeOf returns the time of Unix nanoseconds, and the zero time for 0.
func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}
