package endpoint

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// PeeringListWith is PeeringList with the leader's stream statuses, keyed by peering ID, and with explanations.
func PeeringListWith(streams map[string]wire.PeerStream) *Read[wire.DCSpecificRequest, wire.IndexedPeerings] {
	return &Read[wire.DCSpecificRequest, wire.IndexedPeerings]{"Peering.Describe", AnyDC, func(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedPeerings) error {
		if err := peeringList(env, args, reply); err != nil {
			return err
		}
		reply.Explanations = map[string]*wire.PeeringExplanation{}
		for _, shown := range reply.Peerings {
			stream := streams[shown.ID]
			state, why := ExplainPeering(env, env.View.Peering(shown.ID), stream)
			shown.State, shown.StreamStatus = state, stream.PeeringStreamStatus
			if !stream.Since.IsZero() {
				why.Since = &stream.Since
			}
			reply.Explanations[shown.ID] = &why
		}
		return nil
	}}
}

// ExplainPeering returns a peering's state and the reason for it.
func ExplainPeering(env *Env, p *wire.Peering, stream wire.PeerStream) (api.PeeringState, wire.PeeringExplanation) {
	because := func(state wire.PeeringState, reason, remedy string) (api.PeeringState, wire.PeeringExplanation) {
		return state.Shown(), wire.PeeringExplanation{Reason: reason, Remedy: remedy}
	}
	secrets := env.View.PeeringSecrets(p.ID)
	switch {
	case env.NoPeering:
		return because(p.State, "Peering is disabled on the leader.", "Set peering.enabled to true on all servers, and restart them.")
	case p.State == wire.PeeringDeleting:
		return because(p.State, "The peering is deleted. The leader is removing its imported services.", "")
	case p.State == wire.PeeringTerminated:
		return because(p.State, "The peer has deleted the peering, so its services were removed here.", "Delete it here as well: `consul peering delete -name "+p.Name+"`.")
	case env.View.Isolation(env.Watch).BlocksPeering(p):
		return because(wire.PeeringFailing, "The leader does not dial the peer, because "+isolationCause+".", "If "+isolationRemedy+".")
	case stream.Connected && stream.Problem() != nil:
		return api.PeeringStateActive, *stream.Problem()
	case stream.Connected:
		return because(wire.PeeringActive, "The leaders of both clusters are connected.", "")
	case stream.Trouble != nil:
		return api.PeeringStateFailing, *stream.Trouble
	case p.Dials() && secrets.ActiveStreamSecret == "":
		return because(p.State, "The peer has not accepted the token.", "Generate a new token on the peer, and pass it to `consul peering establish -name "+p.Name+"`.")
	case p.Dials():
		return because(p.State, "The leader is connecting to the peer.", "")
	case secrets.ActiveStreamSecret != "":
		return because(wire.PeeringFailing, "The peer has not connected to the current leader.", "The peer dials this cluster: run `consul peering read` there to see why it fails.")
	case secrets.EstablishmentSecret == "":
		return because(p.State, "The peer has used its token, but has not connected yet.", "If this persists, run `consul peering read` on the peer, or generate a new token.")
	default:
		return because(p.State, "A token was generated, and the peer has not used it yet.", "Pass the token to `consul peering establish` in the other cluster.")
	}
}
