package mesh

import (
	"errors"
	"net/http"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// caCheck is the result of asking a datacenter's leader to check its CA provider.
type caCheck struct {
	wire.CAStatus
	err error
}

func checkCA(agent *api.Client, options *api.QueryOptions) (check caCheck) {
	_, check.err = agent.Raw().Query("/v1/connect/ca/status", &check.CAStatus, options)
	return check
}

// state returns the State column for a CA whose certificates are valid. A check that the token or the agent's version does not
// allow is mentioned, but is not a failure.
func (c caCheck) state() (text string, ok bool) {
	var response api.StatusError
	errors.As(c.err, &response)
	switch {
	case c.Error != "":
		return "failing: " + c.Error, false
	case c.err == nil:
		return "ok", true
	case response.Code == http.StatusForbidden:
		return "certificates ok; checking the provider requires operator:read", true
	case response.Code == http.StatusNotFound || wire.IsUnknownMethod(c.err):
		return "certificates ok; this agent or its leader cannot check the provider", true
	}
	return "cannot check the provider: " + c.err.Error(), false
}
