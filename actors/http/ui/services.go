package ui

import (
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// summariesPath answers with a summary of each service.
const summariesPath = "/v1/internal/ui/services"

// servicesView is the list of services.
type servicesView struct {
	Tabs []tab
	List []serviceRow
	More more
	Any  bool // there are services, although the search may find none
}

// serviceRow is a service with the health of its instances.
type serviceRow struct {
	*servicehealth.Summary
	Share    share
	Direct   share                        // without the checks of proxies
	Sidecars int                          // instances of NAME-sidecar-proxy
	Reasons  []*reason[wire.HealthChecks] // the worst first
	Faults   callFaults
}

// serviceRows returns the services that lists have, the worst first.
func serviceRows(all []*servicehealth.Summary) (rows []serviceRow) {
	sidecars := map[string]int{}
	for _, s := range all {
		if service, usual := strings.CutSuffix(s.Name, servicehealth.SidecarSuffix); usual && s.PeerName == "" {
			sidecars[service] = len(s.Nodes)
		}
	}
	for _, s := range all {
		if !s.Listed {
			continue
		}
		instances := s.InstanceChecks()
		row := serviceRow{Summary: s, Sidecars: sidecars[s.Name], Share: share{servicehealth.NewService(s.Name, instances).Counts}}
		row.Share.MinInstances = s.MinInstances
		for _, checks := range instances {
			row.Direct.Add(servicehealth.StateOf(slices.DeleteFunc(slices.Clone(checks), func(c *wire.HealthCheck) bool { return c.Type == servicehealth.ProxyCheckType })))
		}
		row.Reasons = reasonsOf(instances, func(checks wire.HealthChecks) wire.HealthChecks { return checks })
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b serviceRow) int { return a.Share.Compare(b.Share.Counts) })
	return rows
}

// services shows the services with their health.
func services(r *pageRequest) (any, error) {
	var all servicehealth.Summaries
	if err := r.read(&all, summariesPath, "", "health", ""); err != nil {
		return nil, err
	}
	rows := serviceRows(all)
	faults := r.currentFaults(all, faultRefresh)
	faults.markServices(rows)
	r.alarm = r.alarmAbout(rows, faults)
	imports, _ := r.imports() // the local services are still useful without them
	for _, s := range imports {
		if len(s.Instances) > 0 {
			rows = append(rows, s.serviceRow)
		}
	}
	view := servicesView{Any: len(rows) > 0}
	meta := r.instancesWith(nil)
	rows = matching(r.search(), rows, func(row serviceRow) []string {
		if row.PeerName != "" {
			return slices.Concat([]string{row.Name, row.PeerName}, row.Tags, row.Nodes)
		}
		return slices.Concat([]string{row.Name}, row.Tags, row.Nodes, row.ExternalSources, meta.services[row.Name])
	})
	rows, view.Tabs = byStatus(r, rows, serviceRow.Status)
	view.Tabs = worded(view.Tabs)
	view.List, view.More = cut(r, rows)
	return view, nil
}

// Onward returns the end of a link from the list of services to one of them. The page of the service goes on with the words of the
// search that are about instances, and leads back to the whole search.
func (r *pageRequest) Onward(service string) string {
	typed := r.Param("filter")
	if typed == "" {
		return ""
	}
	query := url.Values{"from": {typed}}
	rest := slices.DeleteFunc(strings.Fields(typed), func(word string) bool { return search{strings.ToLower(word)}.matches(service) })
	if len(rest) > 0 {
		query.Set("filter", strings.Join(rest, " "))
	}
	return "?" + query.Encode()
}

// kindWord returns what a service of a special kind is: a gateway or a proxy.
func kindWord(kind wire.ServiceKind) string {
	return string(kind[strings.LastIndex(string(kind), "-")+1:])
}
