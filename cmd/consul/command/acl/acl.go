package acl

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newACLGroup(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "acl",
		Summary: "Manage ACL tokens, policies and roles",
		About: `
Manages ACLs. Each request carries a token, which is linked to policies
directly or through roles. The rules in those policies determine what the
request can read and write.`,
		Example: `
$ consul acl bootstrap

$ consul acl policy create -name=app -rules='key_prefix "app/" { policy = "read" }'

$ consul acl token create -description="the app" -policy-name=app

$ consul acl explain key:read app/port`,
	})
}

// aclCommand is a command below `consul acl`. Its constructor adds the flags and sets do.
type aclCommand struct {
	cli.HTTPCommand
	meta bool // show the hash and the indexes of objects, too

	// most is the highest number of operands. Without it, the command takes none.
	most int

	// change changes each request before it is sent. It may be nil.
	change func(*http.Request)

	// do checks the flags, sends the requests and prints the result.
	do func(agent *api.Client, operands []string) error
}

func newACLCommand(ui cli.UI, u cli.Usage) *aclCommand {
	c := &aclCommand{HTTPCommand: cli.NewHTTPCommand(ui, u)}
	c.ServerFlags()
	c.FormatFlag()
	c.TenancyFlags()
	return c
}

// newACLObjectCommand returns a command that prints ACL objects, with -meta.
func newACLObjectCommand(ui cli.UI, u cli.Usage) *aclCommand {
	c := newACLCommand(ui, u)
	c.Flags.BoolVar(&c.meta, "meta", false, "also show the hash and the Raft indexes")
	return c
}

// Run implements cli.Command.
func (c *aclCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, c.most)
	if !ok {
		return 1
	}
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	if c.change != nil {
		cfg.HttpClient.Transport = &cli.ChangingTransport{Next: cfg.HttpClient.Transport, Change: c.change}
	}
	err := c.do(agent, operands)
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(missingFlag)):
		return c.Failed("%s\n%s", err, c.Help())
	default:
		return c.Failed("%s", err)
	}
}

// missingFlag is the error if the flag of this name is missing. The help follows it, as in Consul.
type missingFlag string

func (m missingFlag) Error() string { return fmt.Sprintf("Missing required '-%s' flag", string(m)) }

// requestError returns the error of a request after the text that Consul begins it with.
func (c *aclCommand) requestError(text string, err error) error {
	return fmt.Errorf("%s: %w", text, c.HTTP.Explain(err))
}

// show prints an ACL object, or a list of them: v as JSON, or text for people.
func (c *aclCommand) show(v any, text string) {
	if c.WantsJSON() {
		text = aclJSON(v, "    ")
	}
	if text != "" {
		c.UI.Output(text)
	}
}

// given reports whether the command line has the flag, also with an empty value.
func (c *aclCommand) given(flagName string) bool { return cli.IsGiven(c.Flags, flagName) }

// aclText returns the text that the value of a flag stands for: the content of FILE for @FILE,
// standard input for -, and otherwise the value itself.
func aclText(value string) (string, error) {
	text, err := cli.ReadText(value)
	if err != nil && strings.HasPrefix(value, "@") {
		return "", fmt.Errorf("Failed to read file: %w", err)
	}
	if !utf8.Valid(text) || bytes.ContainsRune(text, 0) {
		return "", errors.New("the input is not UTF-8 text; save the file as UTF-8")
	}
	return string(textfile.UnixLines(text)), err
}

// aclDocument is aclText for rules and configurations. The name of a file without @ is an error:
// an agent would only say that it cannot parse it.
func aclDocument(value string) (string, error) {
	if info, err := os.Stat(value); err == nil && info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is a file: use @%s to read it", value, value)
	}
	return aclText(value)
}
