package ui

import (
	"errors"
	"net/http"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// peeringForm sets up a peering: one cluster generates a token, and the other uses it to connect.
type peeringForm struct {
	Token string // the newly generated peering token, which is shown only once
}

func newPeering(r *pageRequest) (any, error) { return peeringForm{r.made}, nil }

// createPeering connects to a peer with its token, or makes a token for the peer if the form has none.
func createPeering(r *pageRequest) (string, error) {
	form := r.http.PostForm
	name := strings.TrimSpace(form.Get("name"))
	if !form.Has("token") {
		request, answer := api.PeeringGenerateTokenRequest{PeerName: name, ServerExternalAddresses: commas(form.Get("addresses"))}, api.PeeringGenerateTokenResponse{}
		if err := r.write(http.MethodPost, &answer, request, "/v1/peering/token", ""); err != nil {
			return "", refused(err, "The token was not generated")
		}
		r.made = answer.PeeringToken
		return "", nil
	}
	request := api.PeeringEstablishRequest{PeerName: name, PeeringToken: strings.Join(strings.Fields(form.Get("token")), "")}
	if err := r.write(http.MethodPost, nil, request, "/v1/peering/establish", ""); err != nil {
		return "", refusedEstablish(err)
	}
	r.done("Established the peering with " + name)
	return r.Link("peers", name), nil
}

var errUndecodableToken = wire.NewError("failed to decode token")

// refusedEstablish is refused, without the decoder's own text about a wrong token.
func refusedEstablish(err error) *Problem {
	p := refused(err, "The peering was not established")
	if errors.Is(err, errUndecodableToken) {
		p.Text, p.Remedy = "The text is not a peering token.", "Paste the whole token that the other cluster generated."
	}
	return p
}
