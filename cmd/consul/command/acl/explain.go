package acl

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// aclExplainCommand reports whether a token may do something, and which rule says so.
type aclExplainCommand struct {
	*aclCommand
	question url.Values // the parameters of the request
	denied   bool
}

// aclExplanation is the answer of an agent about a right.
type aclExplanation struct {
	Allowed bool
	Right   string // such as `key:read on "app/a"`
	Policy  string // the name of the policy that has the rule
	Rule    string
	Default bool // no rule matches, and default_policy decides
}

func newACLExplainCommand(ui cli.UI) cli.Command {
	c := &aclExplainCommand{aclCommand: newACLCommand(ui, cli.Usage{
		Name:     "acl explain",
		Operands: "PERMISSION [NAME]",
		Summary:  "Check a token's permission and show the deciding rule",
		About: `
Checks whether a token has a permission, and shows the policy and rule that
decide. PERMISSION and NAME are the values that a "Permission denied" error
reports, such as key:read on "app/a". Without -accessor, the command checks
the request's own token.

The exit status is 1 if the token lacks the permission, and 2 if the check
fails.`,
		Example: `
$ consul acl explain key:read app/a
Allowed: key:read on "app/a"
Policy:  app
Rule:    key_prefix "app/" { policy = "read" }

$ consul acl explain -accessor=4be56c77 operator:write`,
	})}
	c.most = 3
	accessor := c.Flags.String("accessor", "", "accessor `ID` of the token, or a unique prefix (default the request's token)")
	c.change = c.addQuestion
	c.do = func(agent *api.Client, operands []string) (err error) {
		if c.question, err = parseRight(operands); err != nil {
			return err
		}
		if *accessor != "" {
			id, err := tokenKind.id(agent.ACL(), *accessor)
			if err != nil {
				return c.requestError(tokenNotDetermined, err)
			}
			c.question.Set("accessor", id)
		}
		answer := &aclExplanation{}
		_, err = agent.Raw().Query(explainPath, answer, c.Query())
		if unknown := (api.StatusError{}); errors.As(err, &unknown) && unknown.Code == http.StatusNotFound {
			return fmt.Errorf("Error explaining the permission: the agent at %s does not support this command; Consul agents have no %s", c.HTTP.Address(), explainPath)
		}
		if err != nil {
			return c.requestError("Error explaining the permission", err)
		}
		c.denied = !answer.Allowed
		c.show(answer, explanationText(answer, c.question))
		return nil
	}
	return c
}

// Run implements cli.Command.
func (c *aclExplainCommand) Run(args []string) int {
	switch status := c.aclCommand.Run(args); {
	case status != 0:
		return cli.ExitCheckFailed
	case c.denied:
		return cli.ExitDenied
	default:
		return 0
	}
}

// parseRight returns the parameters of the request for a right. It accepts the word "on" before the
// name, as in the errors that name a right.
func parseRight(operands []string) (url.Values, error) {
	if len(operands) == 3 && operands[1] == "on" {
		operands = []string{operands[0], operands[2]}
	}
	if len(operands) == 0 || len(operands) > 2 {
		return nil, errors.New("Must specify a permission and, for most permissions, a name, such as: key:read app/a")
	}
	resource, access, ok := strings.Cut(operands[0], ":")
	if !ok || resource == "" || access == "" {
		return nil, fmt.Errorf("invalid permission %q: use RESOURCE:ACCESS, such as key:read", operands[0])
	}
	question := url.Values{"resource": {resource}, "access": {access}}
	if len(operands) == 2 {
		question.Set("name", operands[1])
	}
	return question, nil
}

const explainPath = "/v1/acl/explain"

// addQuestion adds the parameters to the request. The official client has no method for it.
func (c *aclExplainCommand) addQuestion(r *http.Request) {
	if strings.HasSuffix(r.URL.Path, explainPath) {
		cli.SetParameters(r, c.question)
	}
}

func explanationText(a *aclExplanation, question url.Values) string {
	s := aclSheet{width: 9}
	if a.Allowed {
		s.field("Allowed", a.Right)
	} else {
		s.field("Denied", a.Right)
	}
	s.known("Policy", a.Policy)
	switch {
	case a.Default:
		s.field("Rule", "none matches, so default_policy decides")
	case a.Rule == "":
		s.field("Rule", "the policy cannot be read")
	default:
		s.field("Rule", a.Rule)
	}
	if !a.Allowed && a.Default {
		s.field("Missing", cli.RuleFor(question.Get("resource"), question.Get("access"), question.Get("name")))
	}
	return strings.TrimSuffix(s.String(), "\n")
}
