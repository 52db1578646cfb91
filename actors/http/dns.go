package http

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// explainDNS explains this agent's response to a DNS query. Consul has no such route.
func explainDNS(r *request) (*answer, error) {
	responder := r.api.cfg.DNS.Load()
	if responder == nil {
		return nil, fmt.Errorf("%w: the DNS listener is not running", messages.ErrUnavailable)
	}
	question := messages.DNSQuestion{Name: r.param("name"), Type: cmp.Or(r.param("type"), "A"), Client: r.address, Token: secret.Text(r.secret())}
	explanation, err := responder.Explain(r.Context(), question)
	switch {
	case errors.Is(err, messages.ErrInvalidDNSQuestion):
		return nil, newError(http.StatusBadRequest, err.Error())
	case err != nil:
		return nil, err
	}
	return jsonAnswer(explanation), nil
}
