package intentionaudit

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// shortPeriod is the length of data below which a report warns, because it can miss daily jobs.
	shortPeriod = 24 * time.Hour
	// maxNamed is the number of services or proxies that a warning names.
	maxNamed = 5
)

// coverage knows for which connections the absence of a pair means that there was no traffic.
type coverage struct {
	kinds     map[string]wire.ServiceKind
	reporting map[string]time.Time // the services whose proxies all report, and since when
	silent    map[string]bool      // the other services that can open connections
	inbound   map[string]bool      // the services whose proxies have reported allowed inbound traffic
	allSince  time.Time            // the latest time in reporting
	filtered  bool
	federated bool
}

func newCoverage(in Input) coverage {
	c := coverage{
		kinds: map[string]wire.ServiceKind{}, reporting: map[string]time.Time{}, silent: map[string]bool{}, filtered: in.Filtered, federated: in.Federated,
		inbound: map[string]bool{},
	}
	for _, p := range in.Traffic.Pairs {
		if p.Callee.Datacenter+p.Callee.Peer == "" && display.MeasuredByCallee(p) {
			c.inbound[p.Callee.Name] = true
		}
	}
	for _, s := range in.Traffic.Coverage {
		if s.Reporting == 0 || s.Reporting < s.Proxies || in.Traffic.Dropped > 0 {
			c.silent[s.Service] = true
			continue
		}
		c.reporting[s.Service] = later(s.Since, in.Traffic.Since)
		c.allSince = later(c.allSince, c.reporting[s.Service])
	}
	for _, s := range in.Mesh.Services {
		c.kinds[s.Name] = s.Kind
		if _, reports := c.reporting[s.Name]; s.Proxied && !reports {
			c.silent[s.Name] = true
		}
	}
	return c
}

// isGateway reports whether a service is a local gateway. Intentions never name one as their destination.
func (c coverage) isGateway(s telemetry.Service) bool {
	return s.Peer == "" && s.Datacenter == "" && c.kinds[s.Name] != wire.ServiceKindTypical
}

// forwards reports whether a service is a gateway whose outbound connections need no intention.
func (c coverage) forwards(s telemetry.Service) bool {
	return c.isGateway(s) && (c.kinds[s.Name] == wire.ServiceKindTerminatingGateway || c.kinds[s.Name] == wire.ServiceKindMeshGateway)
}

// measuredSince returns the time since which any traffic on a connection would have been seen. Either end may be a wildcard.
func (c coverage) measuredSince(conn Connection) (since time.Time, ok bool) {
	from, sourceReports := c.reporting[conn.Source]
	to, destinationReports := c.reporting[conn.Destination]
	switch {
	case conn.SourcePeer != "", c.filtered && (!sourceReports || !destinationReports): // ACLs hide a pair along with either end
		return time.Time{}, false
	case sourceReports:
		return from, true
	case c.federated || c.silent[conn.Source] || c.mayMissCallers(conn.Destination):
		return time.Time{}, false
	case conn.Source != wire.WildcardName && destinationReports: // the source has no proxy, and has probably been retired
		return to, true
	default:
		return c.allSince, len(c.silent) == 0 && len(c.reporting) > 0
	}
}

// mayMissCallers reports whether a caller without a proxy, such as a Connect-native client, could reach a destination unseen. Envoy
// does not report the HTTP requests that it allows, so a destination must have shown that it reports allowed traffic.
func (c coverage) mayMissCallers(destination string) bool {
	_, exists := c.kinds[destination]
	return destination == wire.WildcardName || exists && !c.inbound[destination]
}

// warnings returns the reasons why traffic may be missing from the data.
func warnings(in Input) []string {
	all := []string{}
	warn := func(applies bool, format string, args ...any) {
		if applies {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	t := in.Traffic
	short := t.Now.Sub(t.Since) < shortPeriod
	silent, silentCount := silentProxies(t.Coverage)
	recent, unproxied := recentServices(t), servicesWithoutCoverage(in)
	warn(short, "The data covers only %s. Less frequent connections, such as nightly jobs, are missing.", duration(t.Now.Sub(t.Since)))
	warn(!short && len(recent) > 0, "The data for %s covers less than a day.", some(recent, len(recent)))
	warn(silentCount > 0, "Connections may be missing, because %d of the proxies did not report: %s.", silentCount, some(silent, silentCount))
	warn(len(unproxied) > 0, "Connections may be missing, because no proxy measures %s.", some(unproxied, len(unproxied)))
	warn(t.Dropped > 0, "Connections may be missing, because the memory limit for traffic figures was reached (dropped samples: %d).", t.Dropped)
	warn(in.Filtered, "ACLs may hide services and intentions from this audit. Use a token that can read all of them.")
	warn(in.Federated, "Intentions apply in all federated datacenters, but this data comes from one. Audit each of them.")
	warn(in.Exports, "Envoy does not report allowed HTTP requests from cluster peers. Check the intentions for exported services yourself.")
	return all
}

// silentProxies returns the names of some proxies that do not report, and the number of all of them.
func silentProxies(all []telemetry.Coverage) (names []string, total int) {
	for _, c := range all {
		names, total = append(names, c.Silent...), total+max(c.Proxies-c.Reporting, 0)
	}
	return names, total
}

// recentServices returns the services whose proxies have reported for a short time.
func recentServices(t telemetry.Summary) (names []string) {
	for _, c := range t.Coverage {
		if c.Reporting > 0 && t.Now.Sub(c.Since) < shortPeriod {
			names = append(names, c.Service)
		}
	}
	return names
}

// servicesWithoutCoverage returns the services that use the mesh without a proxy, as Connect-native ones do.
func servicesWithoutCoverage(in Input) (names []string) {
	proxied := make(map[string]bool, len(in.Traffic.Coverage))
	for _, c := range in.Traffic.Coverage {
		proxied[c.Service] = c.Proxies+c.Reporting > 0
	}
	for _, s := range in.Mesh.Services {
		if s.Proxied && !proxied[s.Name] {
			names = append(names, s.Name)
		}
	}
	return names
}

// some lists the first names out of a total.
func some(names []string, total int) string {
	names = slices.Clone(names[:min(len(names), maxNamed)])
	if total > len(names) {
		names = append(names, fmt.Sprintf("%d more", total-len(names)))
	}
	return strings.Join(names, ", ")
}

// duration formats a duration in one unit, rounded down.
func duration(d time.Duration) string { return plural.Count(plural.Rough(d)) }
