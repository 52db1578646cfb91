package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
)

// troubleshootDNSCommand explains an agent's response to a DNS query.
type troubleshootDNSCommand struct {
	cli.HTTPCommand
	recordType string
}

func newTroubleshootDNSCommand(ui cli.UI) cli.Command {
	c := &troubleshootDNSCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "troubleshoot dns",
		Operands: "NAME",
		Summary:  "Explain the agent's response to a DNS query",
		About: `
Shows how the agent reads a DNS name, why it returns or omits each instance, and
what to do about it. The agent runs the query with its DNS token, and compares
the result with the instances that your token can read.

Exits with 0 if the response has records, 2 if it has none, and 1 on errors.`,
		Example: `
$ consul troubleshoot dns shpo.service.consul
Lookup:    the service shpo, type A
Response:  NXDOMAIN: no service named shpo
Remedy:    Did you mean the service shop?`,
	})}
	c.Flags.StringVar(&c.recordType, "type", "A", "record `TYPE`, such as A, AAAA, SRV or PTR")
	c.FormatFlag()
	return c
}

// dnsReport is the command's result.
type dnsReport struct {
	messages.DNSExplanation
	Remedies []string
}

// Run implements cli.Command.
func (c *troubleshootDNSCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	const path = "/v1/agent/dns/explain"
	cfg.HttpClient.Transport = cli.WithParameters(cfg.HttpClient.Transport, path, url.Values{"name": operands, "type": {c.recordType}})
	var report dnsReport
	_, err := agent.Raw().Query(path, &report.DNSExplanation, nil)
	if response, ok := errors.AsType[api.StatusError](err); ok && response.Code == http.StatusNotFound {
		return c.Failed("The agent cannot explain DNS queries, because it runs HashiCorp Consul or an older release: point -http-addr at an upgraded agent")
	}
	if err != nil {
		return c.RequestFailed("explaining the query", err)
	}
	report.Remedies = dnsRemedies(agent, &report.DNSExplanation)
	c.Show(report, report.String())
	if report.Records == 0 {
		return cli.ExitNoMatch
	}
	return 0
}

// String implements fmt.Stringer.
func (r dnsReport) String() string {
	var lines []string
	add := func(label, text string) {
		lines = append(lines, fmt.Sprintf("%-11s%s", label+":", cli.Printable(text)))
	}
	if r.Lookup.Kind != "" {
		add("Lookup", lookupWords(r.Lookup)+", type "+r.Type)
	}
	detail := r.Reason
	if r.Records > 0 {
		detail = plural.Count(r.Records, "record")
	}
	add("Response", strings.Trim(r.Code+": "+detail, ": "))
	if r.Withheld {
		add("Note", "The real response can differ, because DNS may read services or nodes that your token cannot.")
	}
	if r.Error != "" {
		add("Note", "The servers have not listed the instances: "+r.Error)
	}
	for _, remedy := range r.Remedies {
		add("Remedy", remedy)
	}
	if len(r.Instances) == 0 {
		return strings.Join(lines, "\n")
	}
	rows := [][]string{{"Node", "Instance", "Address", "Tags", "Returned"}}
	for _, inst := range r.Instances {
		verdict := "yes"
		if !inst.Returned {
			verdict = "no, " + inst.Reason
		}
		row := []string{inst.Node, inst.ID, inst.Address, cmp.Or(strings.Join(inst.Tags, ","), "-"), verdict}
		for i := range row {
			row[i] = cli.Printable(row[i])
		}
		rows = append(rows, row)
	}
	return strings.Join(lines, "\n") + "\n\n" + cli.Align(rows)
}

var lookupSubjects = map[string]string{
	"node": "the node ", "service": "the service ", "connect": "the proxies of the service ", "ingress": "the ingress gateways of the service ",
	"api-gateway": "the API gateways of the service ", "virtual": "the virtual IP of the service ", "query": "the prepared query ",
	"addr": "the address in the name", "reverse": "the name of the address ",
}

func lookupWords(l messages.DNSLookup) string {
	words := lookupSubjects[l.Kind] + l.Name
	for _, part := range [][2]string{{"tag", strings.Join(l.Tags, " and ")}, {"port", l.Port}, {"datacenter", l.Datacenter}, {"peer", l.Peer}} {
		if part[1] != "" {
			words += ", " + part[0] + " " + part[1]
		}
	}
	return words
}
