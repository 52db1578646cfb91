package ui

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// serviceView is a service with its instances.
type serviceView struct {
	Head serviceHead
	Tabs []tab
	List []InstanceRow
	More more
}

// InstanceRow is an instance of a service, as the lists and its own page show it.
type InstanceRow struct {
	*wire.CheckServiceNode
	Address string // where clients reach it
	Port    int
	Tally   tally
	Since   time.Time // when it got its present status; zero: not known
}

// Endpoint returns the address with the port, if there is one.
func (row InstanceRow) Endpoint() string {
	return endpoint(cmp.Or(row.Address, row.Node.Address), row.Port)
}

func endpoint(host string, port int) string {
	if port == 0 {
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// newInstanceRow returns the row of an instance, with its worst checks first. changes are the last ones of
// all checks.
func newInstanceRow(n *wire.CheckServiceNode, changes []wire.StatusChange) InstanceRow {
	row := InstanceRow{CheckServiceNode: n, Tally: tallyOf(n.Checks)}
	row.Address, row.Port = n.BestAddress(false)
	worstFirst(n.Checks)
	i := slices.IndexFunc(changes, func(c wire.StatusChange) bool {
		return c.Node == n.Node.Node && (c.ServiceID == n.Service.ID || c.ServiceID == "") && c.To == row.Tally.Status()
	})
	if i >= 0 {
		row.Since = changes[i].Time
	}
	return row
}

// service shows the instances of a service, the worst first.
func service(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	view, all := serviceView{Head: head}, head.Instances
	if len(all) == 0 {
		return nil, &Problem{
			Status: http.StatusNotFound, Title: "No instances of " + head.Name,
			Text:   "Nothing is registered under this name, or you may not read it.",
			Remedy: "The page shows the first instance as soon as it registers.",
		}
	}
	changes := r.changes()
	var rows []InstanceRow
	words := r.search()
	for _, n := range all {
		if words.matches(slices.Concat([]string{n.Service.ID, n.Node.Node, n.Node.Address, n.Service.Address}, n.Service.Tags, metaTexts(n.Service.Meta))...) {
			rows = append(rows, newInstanceRow(n, changes))
		}
	}
	rows, view.Tabs = byStatus(r, rows, func(row InstanceRow) string { return row.Tally.Status() })
	view.List, view.More = cut(r, rows)
	return view, nil
}
