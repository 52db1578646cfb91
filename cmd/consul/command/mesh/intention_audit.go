package mesh

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/intentionaudit"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionAuditCommand compares the intentions with the measured traffic.
type intentionAuditCommand struct {
	cli.HTTPCommand
	write, autoApprove bool
}

func newIntentionAuditCommand(ui cli.UI) cli.Command {
	c := &intentionAuditCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "intention audit",
		Summary: "Compare the intentions with the measured traffic",
		About: `
Prepares the switch from default allow to default deny. It lists the seen
connections that default deny would break, the other routing and failover
targets that those callers need, the upstreams that have neither traffic nor
an intention, and the intentions that nothing has used. The data begins when
the current leader was elected.

With -write, it creates an allow intention for each connection listed under
"Missing intentions", after you confirm. It never changes or overrides a deny
or L7 intention. The exit status is 1 if any of them was not created.`,
		Example: `
$ consul intention audit
Default policy: allow
Data: 3 days, since 2026-03-04T05:06:07Z, from 12 of 12 proxies

Missing intentions (1)
These connections were seen, and default deny would break them.
  web => db  last seen 2026-03-07T09:10:11Z

Default deny would break 1 seen connection.
To create the missing intentions, add -write.`,
	})}
	c.DatacenterFlag()
	c.FormatFlag()
	c.Flags.BoolVar(&c.write, "write", false, "create the missing intentions, after a confirmation")
	c.Flags.BoolVar(&c.autoApprove, "auto-approve", false, "with -write, skip the confirmation")
	return c
}

// Run implements cli.Command.
func (c *intentionAuditCommand) Run(args []string) int {
	_, ok := c.Parse(args, 0, 0)
	asJSON := c.WantsJSON()
	switch {
	case !ok:
		return 1
	case c.autoApprove && !c.write:
		return c.UsageError(errors.New("-auto-approve requires -write"))
	case asJSON && c.write && !c.autoApprove:
		return c.UsageError(errors.New("-write with -format=json requires -auto-approve"))
	}
	client, err := newTrafficClient(c.HTTP, url.Values{"window": {intentionaudit.Window.String()}})
	if err != nil {
		return c.Failed("Error connecting to Consul agent: %s", err)
	}
	in, err := auditInput(context.Background(), client)
	if err != nil {
		return c.RequestFailed("reading the data for the audit", err)
	}
	report := intentionaudit.Run(in)
	if !asJSON {
		c.UI.Output(auditText(report, !c.write))
	}
	var results []intentionaudit.Result
	if c.write && len(report.Missing) > 0 {
		store, err := newIntentionStore(client.Client, c.HTTP, in.Federated)
		if err != nil {
			return c.RequestFailed("finding the primary datacenter", err)
		}
		if !c.autoApprove && !confirmed(fmt.Sprintf("Create the missing intentions (%d)?", len(report.Missing))) {
			return c.Failed("Nothing was written. Enter yes to confirm, or use -auto-approve.")
		}
		results = intentionaudit.Write(store, intentionaudit.Connections(report.Missing))
	}
	c.ShowJSON(struct {
		*intentionaudit.Report
		Results []intentionaudit.Result `json:",omitempty"`
	}{report, results})
	return c.reportResults(results, !asJSON)
}

// reportResults optionally prints each result, and returns the exit status.
func (c *intentionAuditCommand) reportResults(results []intentionaudit.Result, each bool) int {
	failed := 0
	for _, r := range results {
		if each {
			c.UI.Output(cli.Printable(r.String()))
		}
		if !r.OK() {
			failed++
		}
	}
	if failed > 0 {
		return c.Failed("Error: %d of %d intentions were not created. Run the audit again before you switch to default deny.", failed, len(results))
	}
	return 0
}

// confirmed asks a question on standard error, and reports whether the user entered "yes".
func confirmed(question string) bool {
	fmt.Fprintf(os.Stderr, "\n%s Enter yes to confirm: ", question)
	lines := bufio.NewScanner(os.Stdin)
	if !lines.Scan() || !isTerminal(os.Stdin) {
		fmt.Fprintln(os.Stderr)
	}
	return strings.EqualFold(strings.TrimSpace(lines.Text()), "yes")
}

func auditInput(ctx context.Context, client *trafficClient) (in intentionaudit.Input, err error) {
	traffic, err := client.traffic(ctx)
	if in.Traffic = traffic.Summary; err != nil {
		return in, err
	}
	if err := client.read(ctx, "/v1/connect/intentions", &in.Intentions); err != nil {
		return in, err
	}
	if err := client.read(ctx, "/v1/internal/ui/mesh", &in.Mesh); err != nil {
		return in, err
	}
	if in.Routing, err = intentionaudit.ReadRouting(func(path string, into any) error { return client.read(ctx, path, into) }); err != nil {
		return in, err
	}
	in.Exports = !isNotFound(client.read(ctx, "/v1/config/exported-services/default", &in.Exported))
	datacenters, err := client.Catalog().Datacenters()
	in.Federated, in.Filtered = len(datacenters) > 1, client.filtered
	return in, err
}

// auditText formats a report. The warnings come last, so that they are on the screen when the user confirms.
func auditText(r *intentionaudit.Report, suggestWrite bool) string {
	lines := []string{
		"Default policy: " + r.Policy(),
		fmt.Sprintf("Data: %s, since %s, from %d of %d proxies", r.Period(), shortTime(r.Since), r.Reporting, r.Proxies),
	}
	for _, s := range append([]intentionaudit.Section{r.MissingSection()}, r.OtherSections()...) {
		var rows [][]string
		hasTimes := s.HasTimes()
		for _, f := range s.Findings {
			row := []string{cli.Printable(f.String())}
			if !f.LastSeen.IsZero() {
				row = append(row, "last seen "+shortTime(f.LastSeen))
			} else if hasTimes {
				row = append(row, "from routing")
			}
			rows = append(rows, append(row, cli.Printable(f.Note)))
		}
		if len(rows) > 0 {
			lines = append(lines, "", fmt.Sprintf("%s (%d)", s.Title, len(rows)), s.About, cli.Indent(cli.Align(rows)))
		}
	}
	lines = append(lines, "")
	for _, warning := range r.Warnings {
		lines = append(lines, "Warning: "+cli.Printable(warning))
	}
	lines = append(lines, r.Conclusion())
	if suggestWrite && len(r.Missing) > 0 {
		lines = append(lines, "To create the missing intentions, add -write.")
	}
	return strings.Join(lines, "\n")
}

// intentionStore implements intentionaudit.Store with the HTTP API.
type intentionStore struct {
	agent   *api.Client
	flags   *cli.HTTPFlags
	primary string // empty if there is only one datacenter
}

func newIntentionStore(agent *api.Client, flags *cli.HTTPFlags, federated bool) (intentionStore, error) {
	s := intentionStore{agent: agent, flags: flags}
	if !federated {
		return s, nil
	}
	self, err := cli.ReadAgentConfig(agent)
	s.primary = self.PrimaryDatacenter
	return s, err
}

// Entry implements intentionaudit.Store.
func (s intentionStore) Entry(destination string) (entry json.RawMessage, err error) {
	_, err = s.agent.Raw().Query("/v1/config/"+wire.IntentionKind+"/"+destination, &entry, &api.QueryOptions{Datacenter: s.primary, RequireConsistent: true})
	if isNotFound(err) {
		return nil, nil
	}
	return entry, s.flags.Explain(err)
}

// CheckAndSet implements intentionaudit.Store.
func (s intentionStore) CheckAndSet(entry *wire.ServiceIntentions) (bool, error) {
	written, _, err := s.agent.ConfigEntries().CAS(entry, entry.ModifyIndex, &api.WriteOptions{Datacenter: s.primary})
	return written, s.flags.Explain(err)
}
