package ui

import (
	"errors"
	"net/http"
	"slices"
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
			return "", refusedPeering(err, "The token was not generated")
		}
		r.made = answer.PeeringToken
		return "", nil
	}
	request := api.PeeringEstablishRequest{PeerName: name, PeeringToken: strings.Join(strings.Fields(form.Get("token")), "")}
	if err := r.write(http.MethodPost, nil, request, "/v1/peering/establish", ""); err != nil {
		return "", refusedPeering(err, "The peering was not established")
	}
	r.done("Established the peering with " + name)
	return r.Link("peers", name), nil
}

var errUndecodableToken = wire.NewError("failed to decode token")

// invalidPeering lists the errors about the form's input. As in Consul, the API returns them with status 500.
var invalidPeering = []error{
	errUndecodableToken, wire.NewErrorAfter(`(?s).*`, " is not a valid peer"), wire.NewError("peering token "), wire.NewError("cannot create "),
	wire.NewError("cannot establish the peering"), wire.NewErrorAfter(`.*`, "is marked for deletion"),
}

// refusedPeering is refused, with status 400 for invalid input.
func refusedPeering(err error, title string) *Problem {
	p := refused(err, title)
	if slices.ContainsFunc(invalidPeering, func(invalid error) bool { return errors.Is(err, invalid) }) {
		p.Status = http.StatusBadRequest
	}
	if errors.Is(err, errUndecodableToken) {
		p.Text, p.Remedy = "The text is not a peering token.", "Paste the whole token that the other cluster generated."
	}
	return p
}
