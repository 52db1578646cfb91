// Package servicehealth derives the health of services from their checks. The web interface, `consul health`, `consul status` and the
// per-service metric share these rules, so that they agree on which services are down.
package servicehealth

import (
	"cmp"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// Statuses are the states of health, the worst first.
var Statuses = []string{wire.HealthCritical, wire.HealthWarning, wire.HealthPassing}

// Badness returns the place of a status in Statuses. Maintenance is critical.
func Badness(status string) int {
	for i, s := range Statuses {
		if s == status {
			return i
		}
	}
	return 0
}

// IsMaintenance reports that a check is critical because somebody has taken its service or node out of use.
func IsMaintenance(c *wire.HealthCheck) bool {
	return c.CheckID == wire.NodeMaint || strings.HasPrefix(c.CheckID, wire.ServiceMaintPrefix)
}

// Harm orders checks, the worst first: critical ones, maintenance, warnings, and passing ones.
func Harm(c *wire.HealthCheck) int {
	place := 2 * Badness(c.Status)
	if place == 0 && IsMaintenance(c) {
		place++
	}
	return place
}

// ByHarm compares checks by Harm.
func ByHarm(a, b *wire.HealthCheck) int { return cmp.Compare(Harm(a), Harm(b)) }

// Reason returns the check that decides the state of one instance or node, or nil if all checks pass. Maintenance outranks failures,
// because stopping a service is what maintenance is for.
func Reason(checks wire.HealthChecks) (worst *wire.HealthCheck) {
	for _, c := range checks {
		switch {
		case Badness(c.Status) == 0 && IsMaintenance(c):
			return c
		case c.Status != wire.HealthPassing && (worst == nil || ByHarm(c, worst) < 0):
			worst = c
		}
	}
	return worst
}

// StateOf returns the state of an instance or a node with these checks: a status, or wire.HealthMaint.
func StateOf(checks wire.HealthChecks) string {
	switch c := Reason(checks); {
	case c == nil:
		return wire.HealthPassing
	case Badness(c.Status) == 0 && IsMaintenance(c):
		return wire.HealthMaint
	default:
		return Statuses[Badness(c.Status)]
	}
}

// checked matches the prefix of a check's output that only names the check's target.
var checked = lazyregexp.New(`^(?:HTTP [A-Z]+ \S+: |\w+ "?https?://\S+: )?(?:(?:dial|read) (?:tcp|udp|unix) \S+: )?(?:connect: |read: )?`)

// Gist returns in a few words why a check does not pass. It is the same for instances that fail for the same reason.
func Gist(c *wire.HealthCheck) string {
	if IsMaintenance(c) {
		return "maintenance: " + cmp.Or(FirstLine(c.Notes), "no reason given")
	}
	line, _, _ := strings.Cut(strings.TrimSpace(c.Output), "\n")
	line, _, _ = strings.Cut(line[len(checked().FindString(line)):], " (last output before timeout")
	line = strings.Replace(strings.TrimSuffix(strings.TrimSpace(line), " Output:"), " Output: ", ": ", 1)
	return cmp.Or(FirstLine(line), cmp.Or(c.Name, c.CheckID)+": no output")
}

// FirstLine returns the first line of a text that is not empty, shortened.
func FirstLine(text string) string {
	const most = 160
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if runes := []rune(line); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return line
}
