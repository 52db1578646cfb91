package peering

import (
	"net/http"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

func newPeeringCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "peering",
		Summary: "Manage peerings with other clusters",
		About: `
Manages cluster peerings, which let clusters share services. One cluster
creates a token with generate-token, and the other passes it to establish.`,
		Example: `
$ consul peering list
Name  State   Imported Svcs  Exported Svcs  Meta
west  ACTIVE  2              1              env=test`,
	})
}

// peeringCommand is what the commands about one peering have in common.
type peeringCommand struct {
	cli.HTTPCommand
	name string
}

func newPeeringBase(ui cli.UI, u cli.Usage) peeringCommand {
	return peeringCommand{HTTPCommand: cli.NewHTTPCommand(ui, u)}
}

func (c *peeringCommand) nameFlag() {
	c.Flags.StringVar(&c.name, "name", "", "`NAME` of the peering (required)")
}

// given reports whether a flag has a value. If not, it prints the error.
func (c *peeringCommand) given(flag, value string) bool {
	if value == "" {
		c.Failed("Missing the required -%s flag", flag)
	}
	return value != ""
}

// explanations returns why the peerings have their states, by name. It has none for those that simply work, and none at all if the agent
// cannot say it, like one of Consul.
func (c *peeringCommand) explanations() map[string]*wire.PeeringExplanation {
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return nil
	}
	cfg.HttpClient.Transport = &cli.ChangingTransport{Next: cfg.HttpClient.Transport, Change: func(r *http.Request) { r.URL.RawQuery += "&explain" }}
	var all []wire.ExplainedPeering
	_, _ = agent.Raw().Query("/v1/peerings", &all, c.Query())
	byName := map[string]*wire.PeeringExplanation{}
	for _, p := range all {
		if why := p.Explanation; p.Peering != nil && why != nil && (p.State != api.PeeringStateActive || why.Remedy != "") {
			byName[p.Name] = why
		}
	}
	return byName
}

// formatExplanation returns the lines of an explanation, or nothing for nil.
func formatExplanation(why *wire.PeeringExplanation) string {
	if why == nil {
		return ""
	}
	text := "Reason:       " + cli.Printable(why.Reason) + "\n"
	if why.Since != nil {
		text += "Since:        " + why.Since.Format(time.RFC3339) + "\n"
	}
	if why.Remedy != "" {
		text += "What to do:   " + cli.Printable(why.Remedy) + "\n"
	}
	return text
}
