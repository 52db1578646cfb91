// Package credentials implements `consul join-token` and `consul credentials`.
package credentials

import (
	"errors"
	"flag"
	"net/http"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// Commands lists the commands of this package.
var Commands = cli.Table{
	"credentials":                   newCredentialsCommand,
	"credentials init":              newInitCommand,
	"credentials list":              newListCommand,
	"credentials remove":            newRemoveCommand,
	"credentials rotate-ca":         newRotateCACommand,
	"credentials rotate-gossip-key": newRotateGossipKeyCommand,
	"join-token":                    newJoinTokenCommand,
	"join-token create":             newTokenCreateCommand,
	"join-token list":               newTokenListCommand,
	"join-token revoke":             newTokenRevokeCommand,
}

const (
	tokensPath      = "/v1/join-tokens"
	credentialsPath = "/v1/operator/credentials"
)

// command holds what all commands of this package share.
type command struct{ cli.HTTPCommand }

func newCommand(ui cli.UI, usage cli.Usage) command { return command{cli.NewHTTPCommand(ui, usage)} }

// requestFailed is RequestFailed without the status code for errors that explain themselves.
func (c *command) requestFailed(doing string, err error) int {
	switch response, _ := errors.AsType[api.StatusError](err); response.Code {
	case http.StatusNotFound:
		return c.Failed("Error %s: the agent runs HashiCorp Consul; point -http-addr at an upgraded agent", doing)
	case http.StatusBadRequest, http.StatusConflict, http.StatusNotImplemented:
		return c.Failed("Error %s: %s", doing, response.Body)
	}
	return c.RequestFailed(doing, err)
}

// ephemeralFlags select whether a join token's nodes are ephemeral.
type ephemeralFlags struct {
	set       *flag.FlagSet
	enabled   bool
	failedTTL time.Duration
}

func (f *ephemeralFlags) define(set *flag.FlagSet) {
	f.set = set
	set.BoolVar(&f.enabled, "ephemeral", false, "a client agent loses its name and credentials when it leaves or has failed, as in an autoscaling group")
	set.DurationVar(&f.failedTTL, "failed-ttl", time.Minute, "with -ephemeral, a failed node keeps its name for this `duration`")
}

// value returns credentialrpc.JoinToken.FailedTTL.
func (f *ephemeralFlags) value() (time.Duration, error) {
	switch {
	case !f.enabled && cli.IsGiven(f.set, "failed-ttl"):
		return 0, errors.New("takes -failed-ttl only with -ephemeral")
	case !f.enabled:
		return 0, nil
	case f.failedTTL <= 0:
		return 0, errors.New("takes a positive -failed-ttl, such as 30s")
	}
	return f.failedTTL, nil
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
