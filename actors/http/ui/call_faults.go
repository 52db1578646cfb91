package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// currentWindow is the period of the figures that pages show as current.
	currentWindow = time.Minute
	// onsetWindow replaces it for a failure that began within the current window, where earlier successes would hide the failure.
	onsetWindow = 5 * time.Second
	// minFailures is how many calls must fail before pages report it, unless all calls fail.
	minFailures = 3
	// minDeniedShare is the share of denied calls that pages report. L7 intentions are expected to deny a few requests.
	minDeniedShare = 0.1
	// blockedAfter is how long all calls must have been denied before the connection counts as blocked.
	blockedAfter = 5 * time.Second
	// minBlockedShare is the lowest share of denials in a window without allowed calls. The two sides report at different times.
	minBlockedShare = 0.8
	// faultRefresh is how often a page polls if it shows call faults, but no other figures.
	faultRefresh = 5 * time.Second
)

// pairID identifies the traffic from one service to another.
type pairID struct{ Caller, Callee telemetry.Service }

// flows returns the traffic of each pair.
func (t *trafficFigures) flows() map[pairID]display.Flow {
	all := make(map[pairID]display.Flow, len(t.Pairs))
	for _, p := range t.Pairs {
		all[pairID{p.Caller, p.Callee}] = t.Flow(p.Figures)
	}
	return all
}

// involves reports whether figures that were read for a local service cover it.
func (t *trafficFigures) involves(service string) bool {
	_, covered := t.coverage[service]
	return covered || len(t.Pairs)+len(t.Hidden) > 0
}

// isLocalService reports whether one end of a connection is a named service in the page's datacenter.
func isLocalService(s telemetry.Service) bool { return s.Name != "" && s.Datacenter+s.Peer == "" }

// endTitle names one end of a connection.
func endTitle(s telemetry.Service) string {
	if s.Name == "" {
		return "unidentified callers"
	}
	return (&target{Service: s.Name, Datacenter: s.Datacenter, Peer: s.Peer}).title("")
}

// callFault is a connection whose calls fail or are denied. Health checks do not detect either.
type callFault struct {
	pairID
	Status string // critical or warning

	hidden bool // the calls are between Callee and services that the token cannot read, in either direction
	denied bool
	share  float64
	since  time.Time // zero: the calls no longer fail, or the start is unknown
	flow   display.Flow
}

// callFaults lists call faults, the worst first.
type callFaults []callFault

// currentTraffic reads the current figures and call faults of one service.
func (r *pageRequest) currentTraffic(service string, poll time.Duration) (*trafficFigures, callFaults) {
	read := func(window time.Duration) *trafficFigures { return r.traffic(service, window, false) }
	return r.readFaults(read, func(t *trafficFigures) bool { return t.involves(service) }, poll)
}

// currentFaults reads the call faults of the whole mesh. The services tell whether there is a mesh.
func (r *pageRequest) currentFaults(services []*servicehealth.Summary, poll time.Duration) callFaults {
	proxied := slices.ContainsFunc(services, func(s *servicehealth.Summary) bool { return s.Kind != wire.ServiceKindTypical })
	_, faults := r.readFaults(r.failingTraffic, func(t *trafficFigures) bool { return proxied || len(t.Pairs) > 0 }, poll)
	return faults
}

// readFaults is for pages with a different subject than traffic, so the page polls only if it concerns the mesh, and does not mention
// figures that the token cannot read.
func (r *pageRequest) readFaults(read func(window time.Duration) *trafficFigures, inMesh func(*trafficFigures) bool, poll time.Duration) (*trafficFigures, callFaults) {
	if r.leaderless || r.leader == leaderLost {
		return &trafficFigures{Unmeasured: "The datacenter has no leader."}, nil
	}
	every, hidden, reads := r.every, r.hidden, r.reads
	t := read(currentWindow)
	faults := t.faults(func() *trafficFigures { return read(onsetWindow) })
	retry := t.Unmeasured != "" && r.every == trafficRefresh
	r.every, r.hidden, r.reads = every, hidden, reads // these reads have no index to watch
	if t.Unmeasured == "" && inMesh(t) || retry {
		r.refresh(min(poll, cmp.Or(every, poll)))
	}
	return t, faults
}

// faults returns the connections whose calls fail or are denied. It calls readOnset only if a failure has just begun.
func (t *trafficFigures) faults(readOnset func() *trafficFigures) (all callFaults) {
	var onset map[pairID]display.Flow
	for _, p := range t.Pairs {
		flow := t.Flow(p.Figures)
		if flow.Failures() > 0 && t.Now.Sub(p.FailingSince) < currentWindow {
			if onset == nil {
				onset = readOnset().flows()
			}
			if recent := onset[pairID{p.Caller, p.Callee}]; recent.ErrorShare() > flow.ErrorShare() && recent.Failures() >= minFailures {
				flow = recent
			}
		}
		if f, ok := errorFault(p, flow); ok {
			all = append(all, f)
		}
		if f, ok := denialFault(p, t.Flow(p.Figures), t.Now); ok {
			all = append(all, f)
		}
	}
	for _, service := range slices.Sorted(maps.Keys(t.Hidden)) {
		if t.Hidden[service].Failing {
			all = append(all, callFault{pairID: pairID{Callee: telemetry.Service{Name: service}}, Status: wire.HealthWarning, hidden: true})
		}
	}
	slices.SortStableFunc(all, func(a, b callFault) int {
		return cmp.Or(cmp.Compare(servicehealth.Badness(a.Status), servicehealth.Badness(b.Status)), cmp.Compare(b.share, a.share))
	})
	return all
}

func errorFault(p telemetry.Pair, flow display.Flow) (callFault, bool) {
	f := callFault{pairID: pairID{p.Caller, p.Callee}, Status: wire.HealthWarning, share: flow.ErrorShare(), since: p.FailingSince, flow: flow}
	if ongoing := !f.since.IsZero() || p.Source == telemetry.SourcePrometheus; ongoing && flow.Failing() {
		f.Status = wire.HealthCritical
	}
	return f, flow.Degraded() && flow.Failures() >= min(minFailures, flow.Attempts())
}

func denialFault(p telemetry.Pair, flow display.Flow, now time.Time) (callFault, bool) {
	f := callFault{pairID: pairID{p.Caller, p.Callee}, Status: wire.HealthWarning, denied: true, share: flow.DeniedShare(), flow: flow}
	if flow.Denied == 0 || flow.Denied < min(minFailures, flow.Attempts()) {
		return f, false
	}
	// Envoy does not report the requests that it allows between denials, so only the counts show them.
	someAllowed := now.Sub(p.LastAllowed).Seconds() > flow.Seconds && f.share < minBlockedShare
	if p.Source != telemetry.SourcePrometheus && !someAllowed && p.LastSeen.Sub(p.LastAllowed) >= blockedAfter {
		f.Status, f.share, f.since = wire.HealthCritical, 1, cmp.Or(p.LastAllowed, p.FirstSeen)
	}
	return f, f.share >= minDeniedShare
}

// Title describes the fault in one line: "checkout → tax: 100% errors since 14:02 UTC".
func (f callFault) Title() string {
	if f.hidden {
		return f.Brief()
	}
	when := "in the last minute"
	if !f.since.IsZero() {
		when = "since " + clockTime(f.since)
	}
	return f.Brief() + " " + when
}

// Brief is Title without the time.
func (f callFault) Brief() string {
	what := "errors"
	switch {
	case f.hidden:
		return f.Callee.Name + ": failing calls from or to services that your token cannot read"
	case f.denied:
		what = "denied"
	case f.flow.TCP():
		what = "failed connections"
	}
	return fmt.Sprintf("%s → %s: %s %s", endTitle(f.Caller), endTitle(f.Callee), display.Percent(f.share), what)
}

// clockTime formats a recent time. It includes the date only if the time of day would be ambiguous.
func clockTime(t time.Time) string {
	if time.Since(t) > 23*time.Hour {
		return day(t)
	}
	return t.UTC().Format("15:04 UTC")
}

func (f callFault) finding() finding {
	service := f.Callee.Name
	if !isLocalService(f.Callee) {
		service = f.Caller.Name
	}
	if f.hidden {
		return finding{
			ID: "hidden calls " + service, Status: f.Status, Title: f.Title(), Page: []string{"services", service, "traffic"},
			Text: "Their figures require service:read on both services",
		}
	}
	n, verb, page := f.flow.Failures(), "failed", "traffic"
	if f.denied {
		n, verb, page = f.flow.Denied, "denied by an intention", "intentions"
	}
	return finding{
		ID:     fmt.Sprint(f.pairID, f.denied),
		Status: f.Status, Down: f.Status == wire.HealthCritical, Title: f.Title(), Page: []string{"services", service, page},
		Text: fmt.Sprintf("%s of %s %s in the last %.0f\u00a0s", grouped(n), count(int(f.flow.Attempts()), attemptNoun(f.flow.TCP())), verb, f.flow.Seconds),
	}
}

func attemptNoun(tcp bool) string {
	if tcp {
		return "connection"
	}
	return "request"
}

// findings describes the worst faults, and counts the others.
func (all callFaults) findings() (found []finding) {
	for i, f := range all {
		if i == maxFindings && len(all) > maxFindings+1 {
			return append(found, finding{
				ID: "more call faults", Status: f.Status, Down: f.Status == wire.HealthCritical, Page: []string{"mesh"},
				Title: count(len(all)-i, "more connection") + " have errors or denials",
			})
		}
		found = append(found, f.finding())
	}
	return found
}

// critical returns the number of critical faults.
func (all callFaults) critical() int {
	if i := slices.IndexFunc(all, func(f callFault) bool { return f.Status != wire.HealthCritical }); i >= 0 {
		return i
	}
	return len(all)
}

// byService returns the faults that affect each local service. A denial affects only the caller: the callee works as configured.
func (all callFaults) byService() map[string]callFaults {
	affected := map[string]callFaults{}
	for _, f := range all {
		if isLocalService(f.Caller) {
			affected[f.Caller.Name] = append(affected[f.Caller.Name], f)
		}
		if isLocalService(f.Callee) && !f.denied && f.Callee != f.Caller {
			affected[f.Callee.Name] = append(affected[f.Callee.Name], f)
		}
	}
	return affected
}

// markServices adds the faults to the services that they affect, and moves those services up, below the ones that are down.
func (all callFaults) markServices(rows []serviceRow) {
	affected := all.byService()
	for i := range rows {
		rows[i].Faults = affected[rows[i].Name]
	}
	slices.SortStableFunc(rows[countDown(rows):], func(a, b serviceRow) int {
		return cmp.Or(cmp.Compare(b.Faults.critical(), a.Faults.critical()), cmp.Compare(servicehealth.Badness(a.Status()), servicehealth.Badness(b.Status())))
	})
}

// Status returns the status of the service's instances. Call faults degrade a service even if all its checks pass.
func (row serviceRow) Status() string {
	if status := row.Share.Status(); status != wire.HealthPassing || len(row.Faults) == 0 {
		return status
	}
	return wire.HealthWarning
}
