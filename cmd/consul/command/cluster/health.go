package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// healthPollInterval is the delay between two reads with -wait. Polling needs no index that an election or a restore could invalidate.
const healthPollInterval = time.Second

// healthCommand shows the health of services.
type healthCommand struct {
	cli.HTTPCommand
	passing int
	wait    time.Duration
	stable  time.Duration
	query   healthQuery
}

func newHealthCommand(ui cli.UI) cli.Command {
	c := &healthCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "health",
		Operands: "[SERVICE]",
		Summary:  "Show the health of services, or wait until they are healthy",
		About: `
Lists the services with the worst first, or one service with the output of its
failing checks. The checks of an instance's node and sidecar proxy also count.
Requires service:read on the services and their proxies, and node:read.

Exits with 0 if all instances pass, 1 if a service is degraded or in
maintenance, 2 if one is down, not registered or below the min-instances of its
service-defaults, and 3 if the health cannot be read. If ACLs hide a part of a
healthy result, it also exits with 3.

To gate a deployment, run the second example on each machine after its restart,
with -passing set to the number of all instances. -wait counts only check
results from after the command's start, so it can take one interval or TTL. Add
-stable to catch a version that fails a little later.`,
		Example: `
$ consul health

$ consul health -passing=3 -stable=10s -wait=5m web

$ consul health -tag=v2 web`,
	})}
	c.DatacenterFlag()
	c.FormatFlag()
	c.Flags.IntVar(&c.passing, "passing", 0, "exit with 0 if at least `N` instances of SERVICE pass, and with 2 if fewer do")
	c.Flags.DurationVar(&c.wait, "wait", 0, "retry for up to `DURATION` until the exit code is 0 by new check results, also after errors")
	c.Flags.DurationVar(&c.stable, "stable", 0, "with -wait, count an instance only after it has passed for `DURATION`, plus the time that its checks need to detect a failure")
	c.Flags.Var(&c.query.tags, "tag", "select the instances of SERVICE with this `TAG`; can be repeated")
	c.Flags.StringVar(&c.query.filter, "filter", "", "select the instances of SERVICE that match `EXPRESSION`, such as 'Service.Meta.version == \"2\"'")
	return c
}

// Run implements cli.Command.
func (c *healthCommand) Run(args []string) int {
	_, operands, ok := c.ParseAndConnect(args, 0, 1)
	if !ok {
		return exitUnknown
	}
	if err := c.validate(operands); err != nil {
		c.UsageError(err)
		return exitUnknown
	}
	c.query.service = cmp.Or(operands...)
	c.query.changes = c.stable > 0
	c.query.minimum = c.passing == 0 && !c.query.selects()
	c.query.timing = c.wait > 0
	c.query.local = c.HTTP.Datacenter == "" // node names can repeat in another datacenter
	report, err := c.await()
	if err != nil {
		c.RequestFailed("reading the health", err)
		if cli.IsInvalidFilter(err) {
			c.UI.Error(`Examples of -filter: 'Service.Meta.version == "2"' and '"v2" in Service.Tags'.`)
		}
		return exitUnknown
	}
	report.confirmHealthy(c.HTTP, statusTimeout)
	if c.WantsJSON() {
		c.ShowJSON(report.json())
	} else if !report.empty() {
		c.UI.Output(report.text())
	}
	exit, reason := report.evaluate(c.passing)
	if exit != exitPassing {
		c.UI.Error(cli.Printable(reason))
	}
	if exit == exitCritical && report.unstable+report.stale != "" {
		c.UI.Error(fmt.Sprintf("The -wait of %s has expired.", c.wait))
	}
	if report.partial() {
		c.UI.Warn("ACLs may hide results. Use a token with service:read on the services and their proxies, and node:read on their nodes.")
	}
	return exit
}

func (c *healthCommand) validate(operands []string) error {
	switch {
	case slices.Contains(operands, ""):
		return errors.New("the service name is empty")
	case cli.IsGiven(c.Flags, "passing") && (c.passing < 1 || len(operands) == 0):
		return errors.New("-passing needs a number above 0 and a SERVICE")
	case c.wait < 0:
		return errors.New("-wait must not be negative")
	case slices.Contains(c.query.tags, ""), cli.IsGiven(c.Flags, "filter") && c.query.filter == "":
		return errors.New("-tag and -filter must not be empty; omit them to select all instances")
	case len(operands) == 0 && (c.query.selects() || c.stable != 0):
		return errors.New("-tag, -filter and -stable need a SERVICE")
	case cli.IsGiven(c.Flags, "stable") && (c.stable <= 0 || c.wait <= c.stable):
		return errors.New("-stable needs a duration above 0 and a longer -wait, such as -stable=10s -wait=5m")
	default:
		return nil
	}
}

// await reads the health until the exit code would be 0 or -wait has expired, and returns the last result.
func (c *healthCommand) await() (healthReport, error) {
	deadline, printed := time.Now().Add(c.wait), ""
	stable := &stability{period: c.stable, required: c.passing}
	fresh := &freshness{start: time.Now(), required: c.passing}
	warnTiming := sync.OnceFunc(func() { c.UI.Warn(unknownTiming) })
	for {
		asked := time.Now()
		report, err := readHealth(c.HTTP, c.query, statusTimeout)
		if err != nil {
			report = healthReport{} // which restarts every instance's period
		}
		if c.stable > 0 {
			report.unstable = stable.observe(report, time.Now())
			c.query.changes = c.query.changes && (err != nil || report.changes != nil)
		} else if c.wait > 0 {
			report.stale = fresh.observe(report, asked)
		}
		if stable.estimated || fresh.estimated {
			warnTiming()
		}
		exit, reason := report.evaluate(c.passing)
		if err != nil {
			exit, reason = exitUnknown, c.HTTP.Explain(err).Error()
		}
		if exit == exitPassing || cli.IsInvalidFilter(err) || !time.Now().Before(deadline) {
			return report, err
		}
		if reason != printed {
			c.UI.Warn("Waiting: " + cli.Printable(reason))
			printed = reason
		}
		time.Sleep(min(healthPollInterval, time.Until(deadline)))
	}
}

// evaluate returns the exit code, and the reason unless that is 0. required is the value of -passing.
func (h healthReport) evaluate(required int) (exit int, reason string) {
	switch {
	case h.empty() && h.partial():
		return exitUnknown, "No instances are visible to the token."
	case h.empty() && h.selected:
		return exitCritical, "No instances match the name and -tag or -filter."
	case h.empty():
		return exitCritical, "No instances are registered. `consul catalog services` lists the known services."
	}
	worst := h.services[0]
	if h.selected {
		worst.Name = "The selection of " + worst.Name
	}
	short := slices.IndexFunc(h.services, servicehealth.Service.TooFew)
	switch {
	case worst.Passing < required:
		return exitCritical, fmt.Sprintf("%s has %s, but needs %d.", worst.Name, plural.Count(worst.Passing, "passing instance"), required)
	case h.down() > 1:
		return exitCritical, fmt.Sprintf("%d services are down.", h.down())
	case h.down() == 1:
		return exitCritical, worst.Name + " is down."
	case short >= 0:
		return exitCritical, fmt.Sprintf("%s has too few instances: %s.", h.services[short].Name, h.services[short].Shortfall())
	case required == 0 && worst.Status() != wire.HealthPassing:
		return exitWarning, worst.Name + " is degraded."
	case h.filtered:
		return exitUnknown, "The health is unknown, because the result is incomplete."
	case h.stale != "":
		return exitCritical, h.stale
	case h.unstable != "":
		return exitCritical, worst.Name + " is not stable: " + h.unstable + "."
	default:
		return exitPassing, ""
	}
}

const healthUnknown = "unknown"

// word returns a service's health. If it was requested by name, any hidden result is one of its instances or proxies.
func (h healthReport) word(s servicehealth.Service) string {
	hidden := h.named && h.empty() && h.partial()
	if hidden || h.filtered && !h.complete[s.Name] && s.Status() == wire.HealthPassing {
		return healthUnknown
	}
	return s.Word()
}

// text returns a table of the services. A service that was requested by name is followed by its failing checks.
func (h healthReport) text() string {
	rows := [][]string{{"Service", "Health", "Passing", "Reason"}}
	var checks strings.Builder
	for _, s := range h.services {
		row := []string{cli.Printable(s.Name), h.word(s), fmt.Sprintf("%d/%d", s.Passing, s.All())}
		if len(s.Checks) > 0 {
			row = append(row, cli.Printable(s.Checks[0].Node+": "+servicehealth.Gist(s.Checks[0])))
		} else if s.TooFew() {
			row = append(row, s.Shortfall())
		} else if h.word(s) == healthUnknown {
			row = append(row, "ACLs may hide a failing instance")
		} else if s.All() == 0 && !h.partial() {
			row = append(row, "only its proxy is registered")
		}
		rows = append(rows, row)
		if h.named {
			for _, c := range s.Checks {
				checks.WriteString("\n\n" + failingCheckOf(c).text())
			}
		}
	}
	return cli.Align(rows) + checks.String()
}

// failingCheck is a check in the command's output. It omits the definition, which can contain secrets.
type failingCheck struct{ Node, ServiceID, CheckID, Status, Output string }

func failingCheckOf(c *wire.HealthCheck) failingCheck {
	output := c.Output
	if servicehealth.IsMaintenance(c) {
		output = c.Notes
	}
	return failingCheck{c.Node, c.ServiceID, c.CheckID, servicehealth.StateOf(wire.HealthChecks{c}), output}
}

func (c failingCheck) text() string {
	lines := []string{cli.Printable(fmt.Sprintf("%s: %s on %s [%s]", strings.ToUpper(c.Status), cmp.Or(c.ServiceID, "all instances"), c.Node, c.CheckID))}
	for line := range strings.Lines(strings.TrimSpace(c.Output)) {
		lines = append(lines, "  "+cli.Printable(strings.TrimRight(line, "\r\n")))
	}
	return strings.Join(lines, "\n")
}

// shownHealth is the output of -format=json.
type shownHealth struct {
	Services      []shownService
	MayBeFiltered bool
}

type shownService struct {
	Name, Health string
	servicehealth.Counts
	FailingChecks []failingCheck
}

func (h healthReport) json() shownHealth {
	services := []shownService{}
	for _, s := range h.services {
		checks := []failingCheck{}
		for _, c := range s.Checks {
			checks = append(checks, failingCheckOf(c))
		}
		services = append(services, shownService{s.Name, h.word(s), s.Counts, checks})
	}
	return shownHealth{services, h.partial()}
}
