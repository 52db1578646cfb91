package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// maxChildren limits the rows below an actor, which may have thousands of children.
const maxChildren = 10

// actorsTree draws each actor below its supervisor.
func actorsTree(actors []agentrpc.Actor) string {
	byParent := map[string][]agentrpc.Actor{}
	for _, a := range actors {
		byParent[a.Parent] = append(byParent[a.Parent], a)
	}
	rows := [][]string{{"Actor", "State", "Restarts", "Busy", "Current message", "Served", "Purpose"}}
	for _, root := range byParent[""] {
		rows = append(rows, []string{cli.Printable(root.Name), cli.Printable(root.State), "-", "-", "-", "-", purpose(root)}) // it does not sample itself
		for i, a := range byParent[root.Name] {
			branch, indent := branches(i, len(byParent[root.Name]))
			rows = append(rows, treeRow(branch, a))
			rows = append(rows, childRows(indent, byParent[a.Name])...)
		}
	}
	return cli.Align(rows)
}

// childRows lists the children by busy time and then by restarts, highest first.
func childRows(indent string, children []agentrpc.Actor) (rows [][]string) {
	slices.SortStableFunc(children, func(a, b agentrpc.Actor) int {
		return cmp.Or(cmp.Compare(b.Busy, a.Busy), cmp.Compare(b.Restarts, a.Restarts))
	})
	for i, a := range children {
		if i == maxChildren {
			return append(rows, []string{fmt.Sprintf("%s└─ %d more in -format=json", indent, len(children)-i), "-", "-", "-", "-", "-", "-"})
		}
		branch, _ := branches(i, len(children))
		rows = append(rows, treeRow(indent+branch, a))
	}
	return rows
}

// branches returns the lines to the left of one of n siblings, and to the left of its children.
func branches(i, n int) (branch, indent string) {
	if i == n-1 {
		return "└─ ", "   "
	}
	return "├─ ", "│  "
}

func treeRow(branch string, a agentrpc.Actor) []string {
	return []string{
		branch + cli.Printable(strings.TrimPrefix(a.Name, a.Parent+"/")),
		cli.Printable(a.State),
		strconv.Itoa(a.Restarts),
		fmt.Sprintf("%.0f%%", 100*a.Busy),
		cli.Printable(cmp.Or(a.Message, "-")),
		served(a),
		purpose(a),
	}
}

func purpose(a agentrpc.Actor) string { return cli.Printable(cmp.Or(a.Purpose, "-")) }
