package ui

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// serviceView is a service with its instances.
type serviceView struct {
	Head     serviceHead
	Troubles []trouble
	Tabs     []tab
	List     []InstanceRow
	More     more
}

// Versions reports that instances say which version they are.
func (v serviceView) Versions() bool {
	return slices.ContainsFunc(v.List, func(row InstanceRow) bool { return row.Version() != "" })
}

// InstanceRow is an instance of a service, as the lists and its own page show it.
type InstanceRow struct {
	*wire.CheckServiceNode
	Address string // where clients reach it
	Port    int
	State   string // one of states
	Tally   tally
	Since   time.Time // when it got its present status; zero: not known
}

// Version returns the version in the metadata.
func (row InstanceRow) Version() string { return row.Service.Meta["version"] }

// Reason returns the worst check, or nil if all pass.
func (row InstanceRow) Reason() *wire.HealthCheck { return worstOf(row.Checks) }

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
	row := InstanceRow{CheckServiceNode: n, State: servicehealth.StateOf(n.Checks), Tally: tallyOf(n.Checks)}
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
	head, err := r.registeredService()
	if err != nil {
		return nil, err
	}
	changes := r.changes()
	rows := make([]InstanceRow, len(head.Instances))
	for i, n := range head.Instances {
		rows[i] = newInstanceRow(n, changes)
	}
	view, words := serviceView{Head: head, Troubles: troubles(rows)}, r.search()
	rows = slices.DeleteFunc(rows, func(n InstanceRow) bool {
		return !words.matches(slices.Concat([]string{n.Service.ID, n.Node.Node, n.Node.Address, n.Endpoint()}, n.Service.Tags, metaTexts(n.Service.Meta), metaTexts(n.Node.Meta))...)
	})
	rows, view.Tabs = byStatus(r, rows, func(row InstanceRow) string { return row.State })
	view.List, view.More = cut(r, rows)
	return view, nil
}

// registeredService is serviceHead for the pages that need instances.
func (r *pageRequest) registeredService() (serviceHead, error) {
	head, err := r.serviceHead()
	if err == nil && len(head.Instances) == 0 {
		err = &Problem{
			Status: http.StatusNotFound, Title: "No instances of " + head.Name,
			Text:   "Nothing is registered under this name, or you lack permission to read it.",
			Remedy: "The page shows the first instance as soon as it registers.",
			Login:  r.secret == "",
		}
	}
	return head, err
}
