package ui

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// hour is the health of a service or an instance in the last hour. The template of the same name draws it.
type hour struct {
	wire.HealthHour
	start time.Time
	link  func(from, to time.Time) string // returns the URL of a period's changes; nil: the chart has no links
}

// period is a run of minutes with the same state.
type period struct {
	Class       string // a letter of wire.HealthHour.Minutes
	X, Width    int    // in minutes
	Y           int    // the top edge, from 0 to 6; worse states are taller, so that colour is not the only cue
	Title, Link string
}

// minuteLooks maps a minute's state to its bar height, and to its labels for a service and an instance.
var minuteLooks = map[byte]struct {
	height            int
	service, instance string
}{
	wire.MinutePassing: {2, "healthy", "passing"}, wire.MinuteWarning: {4, "degraded", "warning"}, wire.MinuteCritical: {6, "down", "critical"},
}

func (h hour) word(letter byte) string {
	if h.ServiceID == "" {
		return minuteLooks[letter].service
	}
	return minuteLooks[letter].instance
}

// Linked reports whether the chart has links.
func (h hour) Linked() bool { return h.link != nil }

// Periods returns the chart's bars. Minutes that are unknown or had no instances get no bar.
func (h hour) Periods() (all []period) {
	for rest := h.Minutes; rest != ""; {
		letter, x := rest[0], len(h.Minutes)-len(rest)
		rest = strings.TrimLeft(rest, rest[:1])
		look, drawn := minuteLooks[letter]
		if !drawn {
			continue
		}
		p := period{Class: string(letter), X: x, Width: len(h.Minutes) - len(rest) - x, Y: 6 - look.height}
		if from := h.start.Add(time.Duration(x) * time.Minute); h.link != nil && letter != wire.MinutePassing {
			to := from.Add(time.Duration(p.Width) * time.Minute)
			p.Title, p.Link = fmt.Sprintf("%s, %s to %s UTC", h.word(letter), from.Format("15:04"), to.Format("15:04")), h.link(from, to)
		}
		all = append(all, p)
	}
	return all
}

// Summary describes the chart in words.
func (h hour) Summary() string {
	var parts []string
	for _, letter := range []byte{wire.MinuteCritical, wire.MinuteWarning} {
		if n := strings.Count(h.Minutes, string(letter)); n > 0 {
			parts = append(parts, fmt.Sprintf("%s for %d min", h.word(letter), n))
		}
	}
	if len(parts) == 0 && !strings.Contains(h.Minutes, string(wire.MinutePassing)) {
		return "not registered"
	} else if len(parts) == 0 {
		return "always " + h.word(wire.MinutePassing)
	}
	return strings.Join(parts, ", ")
}

// hours holds the health history of all services for the last hour.
type hours struct {
	wire.HealthHistory
	changed map[string]string // the minutes, by service
}

// Hours returns the health history for the service list, or nil if the servers cannot provide it. Live updates do not watch this read,
// because any health change already renders the page again.
func (r *pageRequest) Hours() *hours {
	h := &hours{changed: map[string]string{}}
	got, err := r.call(r.http.Context(), http.MethodGet, address("/v1/health/history", "", r.query([]string{"stale", ""})), nil)
	if err != nil || got.decode(&h.HealthHistory) != nil {
		return nil
	}
	for _, s := range h.Services {
		h.changed[s.Service] = s.Minutes
	}
	return h
}

// Of returns the hour of a service and its sidecars.
func (h *hours) Of(row serviceRow) hour {
	minutes, ok := h.changed[row.Name]
	sidecars, sidecarsChanged := h.changed[row.Name+servicehealth.SidecarSuffix]
	now := row.Share
	if sidecarsChanged {
		now = row.Direct
	}
	if status := now.Status(); !ok {
		if now.Good() == 0 { // to clients, a service in maintenance is also down
			status = wire.HealthCritical
		}
		minutes = strings.Repeat(string(wire.MinuteUnknown), h.Unknown) + strings.Repeat(status[:1], wire.HourMinutes-h.Unknown)
	}
	minutes = withProxyMinutes(minutes, sidecars, row.Sidecars >= len(row.Nodes))
	return hour{HealthHour: wire.HealthHour{Service: row.Name, Minutes: minutes}, start: h.Start}
}

// withProxyMinutes returns a service's minutes, worsened by those of its proxies. The proxies can take the service down only if they
// cover all of its instances.
func withProxyMinutes(service, proxies string, coverAll bool) string {
	minutes := []byte(service)
	for i := range min(len(minutes), len(proxies)) {
		letter := proxies[i]
		if letter == wire.MinuteCritical && !coverAll {
			letter = wire.MinuteWarning
		}
		if own, registered := minuteLooks[minutes[i]]; registered && minuteLooks[letter].height > own.height {
			minutes[i] = letter
		}
	}
	return string(minutes)
}

// addProxyHistory adds the history of a service's proxies. A proxy's alias check repeats the failures of its instance, so proxies are
// left out unless they made a minute worse.
func (r *pageRequest) addProxyHistory(h *wire.HealthHistory, head serviceHead) {
	var proxies []*wire.CheckServiceNode
	_ = r.read(&proxies, "/v1/health/connect/", head.Name) // the history is still useful without the proxies
	counts := map[string]int{}
	for _, p := range proxies {
		if p.Service.Kind == wire.ServiceKindConnectProxy {
			counts[p.Service.Service]++
		}
	}
	own := h.Services[0].Minutes
	for _, name := range slices.Sorted(maps.Keys(counts))[:min(len(counts), maxProxyLookups)] {
		var of wire.HealthHistory
		if r.read(&of, "/v1/health/history", "", "service", name) != nil || !of.Start.Equal(h.Start) {
			continue
		}
		minutes, coverAll := of.Services[0].Minutes, counts[name] >= len(head.Instances)
		if withProxyMinutes(own, minutes, coverAll) != own {
			h.Services[0].Minutes = withProxyMinutes(h.Services[0].Minutes, minutes, coverAll)
			h.Instances, h.Changes = append(h.Instances, of.Instances...), append(h.Changes, of.Changes...)
		}
	}
	slices.SortStableFunc(h.Changes, func(a, b wire.InstanceChange) int { return b.Time.Compare(a.Time) })
}

// hourView is the last hour of a service.
type hourView struct {
	Head      serviceHead
	Marks     []string  // the labels of the time axis
	Since     time.Time // the start of the server's history; zero: it covers the whole hour
	Service   hour
	Instances []hour // only instances whose status changed
	Changes   []wire.InstanceChange
	More      more
	Chosen    bool // the user has chosen a period
}

func lastHour(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	var h wire.HealthHistory
	if err := r.read(&h, "/v1/health/history", "", "service", head.Name); err != nil {
		return nil, withoutHistory(err)
	}
	r.addProxyHistory(&h, head)
	view := hourView{Head: head, Service: r.linkedHour(h.Services[0], h.Start), Chosen: r.Param("from") != ""}
	for minute := 0; minute <= wire.HourMinutes; minute += 15 {
		view.Marks = append(view.Marks, h.Start.Add(time.Duration(minute)*time.Minute).Format("15:04"))
	}
	if h.Unknown > 0 {
		view.Since = h.Start.Add(time.Duration(h.Unknown) * time.Minute)
	}
	for _, instance := range h.Instances[:min(len(h.Instances), maxShown)] {
		view.Instances = append(view.Instances, r.linkedHour(instance, h.Start))
	}
	slices.SortFunc(view.Instances, func(a, b hour) int { return strings.Compare(a.ServiceID+" "+a.Node, b.ServiceID+" "+b.Node) })
	if view.Chosen {
		h.Changes = slices.DeleteFunc(h.Changes, func(c wire.InstanceChange) bool { return !r.choseChange(c) })
	}
	view.Changes, view.More = cut(r, h.Changes)
	return view, nil
}

// linkedHour returns an hour whose periods lead to their changes.
func (r *pageRequest) linkedHour(h wire.HealthHour, start time.Time) hour {
	return hour{h, start, func(from, to time.Time) string {
		query := url.Values{"from": {strconv.FormatInt(from.Unix(), 10)}, "to": {strconv.FormatInt(to.Unix(), 10)}}
		if h.ServiceID != "" {
			query.Set("instance", h.Node+"/"+h.ServiceID)
		}
		return "?" + query.Encode() + "#changes"
	}}
}

// choseChange reports whether a change matches the period and instance selected in the URL.
func (r *pageRequest) choseChange(c wire.InstanceChange) bool {
	from, _ := strconv.ParseInt(r.Param("from"), 10, 64) // an unparsable bound counts as 0
	to, _ := strconv.ParseInt(r.Param("to"), 10, 64)
	return from <= c.Time.Unix() && c.Time.Unix() < to && (r.Param("instance") == "" || r.Param("instance") == c.Node+"/"+c.ServiceID)
}

// maxProxyLookups limits the proxy services whose history one page reads.
const maxProxyLookups = 24
