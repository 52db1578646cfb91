package main

import (
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func newPeeringCommand(ui cli.Ui) cli.Command {
	return newGroupCommand(ui, usage{
		name:     "peering",
		synopsis: "Create and manage peering connections between Consul clusters and admin partitions",
		about: `
Connects this cluster with others, which then share services. One cluster makes a token
with generate-token, and the other one passes it to establish.`,
		example: `
$ consul peering list
Name  State   Imported Svcs  Exported Svcs  Meta
west  ACTIVE  2              1              env=test`,
	})
}

// peeringCommand is what the commands about one peering have in common.
type peeringCommand struct {
	httpCommand
	name, format string
}

func newPeeringBase(ui cli.Ui, u usage) peeringCommand {
	return peeringCommand{httpCommand: newHTTPCommand(ui, u)}
}

func (c *peeringCommand) nameFlag() {
	c.flags.StringVar(&c.name, "name", "", "the peering `NAME`; required")
}

func (c *peeringCommand) formatFlag() {
	c.flags.StringVar(&c.format, "format", "pretty", "print as `FORMAT`: pretty or json")
}

// given reports whether a flag has a value. If not, it prints the error.
func (c *peeringCommand) given(flag, value string) bool {
	if value == "" {
		c.failed("Missing the required -%s flag", flag)
	}
	return value != ""
}

// checkFormat reports whether the format is known. If not, it prints the error.
func (c *peeringCommand) checkFormat() bool {
	c.format = strings.ToLower(c.format)
	if c.format != "pretty" && c.format != "json" {
		c.failed("Invalid format, valid formats are {json|pretty}")
		return false
	}
	return true
}

// explanations returns why the peerings have their states, by name. It has none for those that simply work, and none at all if the agent
// cannot say it, like one of Consul.
func (c *peeringCommand) explanations() map[string]*wire.PeeringExplanation {
	cfg := c.http.config()
	agent, ok := c.connect(cfg)
	if !ok {
		return nil
	}
	cfg.HttpClient.Transport = &changingTransport{cfg.HttpClient.Transport, func(r *http.Request) { r.URL.RawQuery += "&explain" }}
	var all []wire.ExplainedPeering
	_, _ = agent.Raw().Query("/v1/peerings", &all, c.query())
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
	text := "Reason:       " + printable(why.Reason) + "\n"
	if why.Since != nil {
		text += "Since:        " + why.Since.Format(time.RFC3339) + "\n"
	}
	if why.Remedy != "" {
		text += "What to do:   " + printable(why.Remedy) + "\n"
	}
	return text
}
