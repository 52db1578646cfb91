package mesh

import (
	"cmp"
	"net/http"
	"net/url"
	"os"

	"github.com/hashicorp/consul/api"
	"golang.org/x/term"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionCheckCommand reports whether a service may connect to another.
type intentionCheckCommand struct {
	cli.HTTPCommand
	path, method string
	headers      cli.List
}

func newIntentionCheckCommand(ui cli.UI) cli.Command {
	c := &intentionCheckCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "intention check",
		Operands: "SOURCE DESTINATION",
		Summary:  "Check whether one service can connect to another",
		About: `
Checks whether SOURCE can connect to DESTINATION. The exit status is 1 if the
connection is denied, and 2 if the check fails.

L7 intentions apply to individual requests: describe one with -path, -method
and -header. The request is normalized and evaluated as in a proxy, without a
JWT.

On a terminal, and whenever a request is checked, the deciding intention is
printed to standard error.`,
		Example: `
$ consul intention check -path=/admin -method=GET web db
Denied
by the intention web => db (permissions), permission 1 of 2`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	c.Flags.Var(&c.headers, "header", "request `HEADER`, as NAME: VALUE; can be repeated")
	c.Flags.StringVar(&c.method, "method", "", "request `METHOD` (default GET if -path is set)")
	c.Flags.StringVar(&c.path, "path", "", "request `PATH` (default / if -method is set)")
	return c
}

// Run implements cli.Command.
func (c *intentionCheckCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, -1)
	switch {
	case !ok:
		return cli.ExitCheckFailed
	case len(operands) != 2:
		c.Failed("Error: command requires exactly two arguments: src and dst")
		return cli.ExitCheckFailed
	}
	decision, err := c.checkConnection(operands[0], operands[1])
	if err != nil {
		c.RequestFailed("checking the connection", err)
		return cli.ExitCheckFailed
	}
	allowed, rule := decision.Allowed, ""
	if c.isRequest() || isTerminal(os.Stderr) {
		allowed, rule, err = c.explain(operands[0], operands[1], decision)
		if err != nil && c.isRequest() {
			c.RequestFailed("checking the request", err)
			return cli.ExitCheckFailed
		}
	}
	text, status := "Allowed", 0
	if !allowed {
		text, status = "Denied", cli.ExitDenied
	}
	c.Show(struct{ Allowed bool }{allowed}, text)
	if rule != "" {
		c.UI.Error(cli.Printable(rule))
	}
	return status
}

// isTerminal reports whether a person, rather than a script, reads f.
func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

func (c *intentionCheckCommand) isRequest() bool {
	return c.path != "" || c.method != "" || len(c.headers) > 0
}

// checkConnection returns the decision about the connection, with the default policy if the agent reports it.
func (c *intentionCheckCommand) checkConnection(source, destination string) (decision wire.IntentionDecision, err error) {
	cfg := c.HTTP.Config()
	agent, err := cli.NewClient(cfg)
	if err != nil {
		return decision, err
	}
	parameters := url.Values{"source": {source}, "destination": {destination}, "source-type": {string(api.IntentionSourceConsul)}, "default-policy": {""}}
	const path = "/v1/connect/intentions/check"
	cfg.HttpClient.Transport = cli.WithParameters(&cli.NoticingTransport{Next: cfg.HttpClient.Transport, UI: c.UI}, path, parameters)
	_, err = agent.Raw().Query(path, &decision, c.Query())
	return decision, err
}

// explain returns the decision about the request, or about the connection if there is no request, and names what decides.
func (c *intentionCheckCommand) explain(from, to string, connection wire.IntentionDecision) (allowed bool, rule string, err error) {
	source, sourceErr := wire.ParseIntentionSource(from)
	destination, destinationErr := wire.ParseServiceName(to)
	agent, err := cli.NewClient(c.HTTP.Config())
	if err = cmp.Or(err, sourceErr, destinationErr); err != nil {
		return connection.Allowed, "", err
	}
	matching, err := intentionsTo(agent, destination, c.Query())
	if err != nil {
		return connection.Allowed, "", err
	}
	d := mesh.NewPolicy(matching, mesh.Settings{DefaultDeny: !connection.Allowed, TrustDomains: connection.TrustDomains}).Decide(source)
	if !c.isRequest() {
		return d.Allowed, connectionRuleText(d), nil
	}
	if d.By == nil { // then the decision about the connection is the default, even if the agent does not report that
		connection.DefaultPolicy = map[bool]api.IntentionAction{true: api.IntentionActionAllow, false: api.IntentionActionDeny}[d.Allowed]
	}
	entry := new(api.MeshConfigEntry)
	if err := optionalEntry(agent, api.MeshConfig, api.MeshConfigMesh, entry, c.Query()); err != nil {
		return false, "", err
	}
	request := checkedRequest{method: cmp.Or(c.method, http.MethodGet), target: cmp.Or(c.path, "/"), headers: c.headers}
	return request.evaluate(matching, source, match.NormalizationOf(entry), connection)
}
