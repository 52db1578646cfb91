package acl

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// loginFlags are the flags of `consul login`.
type loginFlags struct {
	method, kind, bearerFile, sink string
	meta                           cli.Pairs

	aws  awsLoginFlags
	oidc oidcLoginFlags
}

func newLoginCommand(ui cli.UI) cli.Command {
	c := newACLCommand(ui, cli.Usage{
		Name:     "login",
		Required: "-method NAME",
		Summary:  "Log in with an auth method and get a token",
		About: `
Exchanges a bearer token, such as a JWT, for an ACL token. The new token's
secret ID is written to a file, which other commands read with -token-file.
"consul logout" deletes the token.

With -type=oidc, you log in at the auth method's OIDC provider instead. The
command opens the login page with $BROWSER or the default browser.

For an aws-iam auth method, -aws-auto-bearer-token builds the bearer token
from your AWS credentials.`,
		Example: `
$ consul login -method=badge -bearer-token-file=jwt -token-sink-file=consul.token

$ consul login -type=oidc -method=staff -token-sink-file=consul.token

$ consul kv get -token-file=consul.token app/port

$ consul logout -token-file=consul.token`,
	})
	f := &loginFlags{}
	c.Flags.StringVar(&f.method, "method", "", "`NAME` of the auth method")
	c.Flags.StringVar(&f.bearerFile, "bearer-token-file", "", "read the bearer token from `FILE`")
	c.Flags.StringVar(&f.sink, "token-sink-file", "", "write the new token's secret ID to `FILE`, readable only by you")
	c.Flags.Var(&f.meta, "meta", "add `KEY=VALUE` to the token's description; can be repeated")
	c.Flags.StringVar(&f.kind, "type", "", "`TYPE` of the auth method; required for oidc, and otherwise ignored")
	f.aws.add(c.Flags)
	f.oidc.add(c.Flags)
	c.change = func(r *http.Request) { r.Header.Del("X-Consul-Token") } // the old token may have expired
	c.do = func(agent *api.Client, _ []string) error { return f.run(c, agent.ACL()) }
	return c
}

func (f *loginFlags) run(c *aclCommand, acl *api.ACL) error {
	if err := f.check(); err != nil {
		return err
	}
	request := func() (*api.ACLToken, error) { return f.oidc.login(c.UI, acl, f.method, f.meta) }
	if f.kind != authmethod.TypeOIDC {
		bearer, err := f.bearerToken()
		if err != nil {
			return err
		}
		request = func() (*api.ACLToken, error) {
			token, _, err := acl.Login(&api.ACLLoginParams{AuthMethod: f.method, BearerToken: bearer, Meta: f.meta}, nil)
			return token, err
		}
	}
	token, err := f.login(c, request)
	if err != nil {
		return err
	}
	if strings.HasPrefix(token.Description, wire.ACLIncompleteLogin) {
		c.UI.Warn("Warning: " + wire.ACLIncompleteLoginWarning)
	}
	token.SecretID = "<hidden>" // the file has it
	c.show(token, "")
	return nil
}

// check returns what is wrong with the flags.
func (f *loginFlags) check() error {
	if err := f.aws.check(f.bearerFile); err != nil {
		return err
	}
	oidc := f.kind == authmethod.TypeOIDC
	if oidc && (f.bearerFile != "" || f.aws.auto) {
		return errors.New("-type=oidc logs in with a browser, and cannot be combined with a bearer token")
	}
	for _, flag := range []struct{ name, value string }{
		{"method", f.method}, {"token-sink-file", f.sink}, {"bearer-token-file", f.bearerFile},
	} {
		if flag.value == "" && (flag.name != "bearer-token-file" || !f.aws.auto && !oidc) {
			return errors.New(missingFlag(flag.name).Error())
		}
	}
	return nil
}

// bearerToken returns the proof of identity.
func (f *loginFlags) bearerToken() (string, error) {
	if f.aws.auto {
		return f.aws.bearerToken()
	}
	bearer, err := textfile.ReadToken(f.bearerFile)
	if err != nil {
		return "", err
	}
	if bearer == "" {
		return "", fmt.Errorf("No bearer token found in %s", f.bearerFile)
	}
	return bearer, nil
}

// login logs in and writes the secret ID of the token to the file. It creates the file first: a token
// that cannot be written would stay without a user.
func (f *loginFlags) login(c *aclCommand, request func() (*api.ACLToken, error)) (token *api.ACLToken, err error) {
	if err := durable.MkdirAll(filepath.Dir(f.sink), 0o755); err != nil {
		return nil, fmt.Errorf("Error writing token to file sink: %w", err)
	}
	var refused error
	err = cli.ReplaceFile(f.sink, func(file *os.File) error {
		if token, refused = request(); refused != nil {
			return refused
		}
		_, err := file.WriteString(token.SecretID)
		return err
	})
	switch {
	case refused != nil:
		return nil, c.requestError("Error logging in", refused)
	case err != nil:
		return nil, fmt.Errorf("Error writing token to file sink: %w", err)
	}
	return token, nil
}

func newLogoutCommand(ui cli.UI) cli.Command {
	c := newACLCommand(ui, cli.Usage{
		Name:    "logout",
		Summary: "Delete a token that was created by logging in",
		About: `
Deletes the request's token, which must have been created by "consul login".`,
		Example: `
$ consul logout -token-file=consul.token`,
	})
	c.do = func(agent *api.Client, _ []string) error {
		if _, err := agent.ACL().Logout(nil); err != nil {
			return c.requestError("Error destroying token", err)
		}
		return nil
	}
	return c
}
