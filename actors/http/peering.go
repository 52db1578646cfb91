package http

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes about peerings with other clusters: https://developer.hashicorp.com/consul/api-docs/peering.

// peerings reads all peerings, or at least the named one. It never blocks, as in Consul. Only the leader knows their connections. If that
// cannot tell, any server says what is stored.
func (r *request) peerings(name string) ([]wire.ExplainedPeering, *wire.QueryMeta, error) {
	args, reply := &wire.DCSpecificRequest{Datacenter: r.datacenter(), PeerName: name}, new(wire.IndexedPeerings)
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, nil, err
	}
	if err := r.options(&args.QueryOptions); err != nil {
		return nil, nil, err
	}
	stale := args.AllowStale
	args.AllowStale, args.MinQueryIndex = false, 0
	err := dispatch.Do(r.Context(), r.access(), operations.PeeringDescribe, args, reply)
	var unknown *wire.PeeringExplanation
	if stale && errors.Is(err, messages.ErrNoLeader) || operations.LacksPeering(err) {
		unknown = &wire.PeeringExplanation{Reason: "Only the leader knows whether the peer is connected, and it is unreachable: " + err.Error() + "."}
		args.AllowStale, args.RequireConsistent = true, false
		err = dispatch.Read(r.Context(), r.access(), endpoint.PeeringList, args, reply)
	}
	all := make([]wire.ExplainedPeering, len(reply.Peerings))
	for i, p := range reply.Peerings {
		if all[i].Peering = p; r.flag("explain") {
			all[i].Explanation = cmp.Or(unknown, reply.Explanations[p.ID])
		}
	}
	return all, &reply.QueryMeta, err
}

func peeringList(r *request) (*answer, error) {
	all, meta, err := r.peerings(r.pageParam("name")) // /v1/peering/NAME cannot read a peer called "token" or "establish"
	if err != nil {
		return nil, err
	}
	ans := jsonAnswer(all)
	ans.meta = meta
	return ans, nil
}

func peeringRead(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, newError(http.StatusBadRequest, "Must specify a name to fetch.")
	}
	all, meta, err := r.peerings(r.pathSuffix)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(p wire.ExplainedPeering) bool { return identity.Equal(p.Name, r.pathSuffix) })
	if i < 0 {
		return nil, newError(http.StatusNotFound, fmt.Sprintf("Peering not found for %q", r.pathSuffix))
	}
	ans := jsonAnswer(all[i])
	ans.meta = meta
	return ans, nil
}

// peeringRequest is the body for generating a peering token or establishing a peering.
type peeringRequest struct {
	PeerName, PeeringToken, Partition string
	Meta                              map[string]string
	ServerExternalAddresses           []string
}

// peeringBody reads the body of a request for a new peering. doing is part of the error about a missing name.
func (r *request) peeringBody(doing string) (*wire.PeeringRequest, error) {
	var body peeringRequest
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	if err := r.decodeWithPrefix("Body decoding failed", &body); err != nil {
		return nil, err
	}
	r.audit(audited{Type: "peering", Name: body.PeerName})
	switch {
	case body.PeerName == "":
		return nil, newError(http.StatusBadRequest, "PeerName is required in the payload when "+doing+".")
	case !identity.IsDefault(body.Partition):
		return nil, errors.New("Partitions are a Consul Enterprise feature")
	}
	return &wire.PeeringRequest{
		Datacenter: r.datacenter(), PeerName: body.PeerName, PeeringToken: body.PeeringToken, Meta: body.Meta, ServerExternalAddresses: body.ServerExternalAddresses,
	}, nil
}

// peeringTokenResponse holds the token to give to the other cluster.
type peeringTokenResponse struct{ PeeringToken string }

func peeringToken(r *request) (*answer, error) {
	args, err := r.peeringBody("generating a new peering token")
	if err != nil {
		return nil, err
	}
	var reply peeringTokenResponse
	if err := r.access().Invoke(r.Context(), &endpoint.PeeringGenerateToken, args, &reply.PeeringToken); err != nil {
		return nil, err
	}
	return jsonAnswer(reply), nil
}

func peeringEstablish(r *request) (*answer, error) {
	args, err := r.peeringBody("establishing a peering")
	if err != nil {
		return nil, err
	}
	if args.PeeringToken == "" {
		return nil, newError(http.StatusBadRequest, "PeeringToken is required in the payload when establishing a peering.")
	}
	switch err := dispatch.Do(r.Context(), r.access(), operations.PeeringEstablish, args, new(struct{})); {
	case err == nil:
		return jsonAnswer(struct{}{}), nil
	case errors.Is(err, endpoint.ErrTokenUsed):
		return nil, newError(http.StatusForbidden, err.Error())
	default:
		return nil, err
	}
}

// peeringDelete also succeeds if there is no peering with the name, as in Consul.
func peeringDelete(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, newError(http.StatusBadRequest, "Must specify a name to fetch.")
	}
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	if err := r.access().Invoke(r.Context(), &endpoint.PeeringDelete, &wire.PeeringRequest{Datacenter: r.datacenter(), PeerName: r.pathSuffix}, new(struct{})); err != nil {
		return nil, err
	}
	return emptyAnswer, nil
}
