package http

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxRelayFactor is Serf's.
const maxRelayFactor = 5

// keyringOf returns the handler that lists or changes the gossip keys of the WAN pool and of the
// LAN pool of every datacenter. A client agent has a server do that:
// https://developer.hashicorp.com/consul/api-docs/operator/keyring.
func keyringOf(what messages.KeyringVerb) handler {
	return func(r *request) (*answer, error) {
		args, err := keyringArgs(r, what)
		if err != nil {
			return nil, err
		}
		reply, err := askPools(r, args)
		switch {
		case err != nil:
			return nil, err
		case what == messages.ListKeys:
			return jsonAnswer(reply), nil
		default:
			return emptyAnswer, nil
		}
	}
}

// keyringRequest names a gossip encryption key.
type keyringRequest struct{ Key string }

// keyringArgs reads the arguments of a keyring operation.
func keyringArgs(r *request, what messages.KeyringVerb) (*wire.KeyringRequest, error) {
	args := &wire.KeyringRequest{Operation: string(what)}
	if what != messages.ListKeys {
		var body keyringRequest
		if err := r.decode(&body); err != nil {
			return nil, err
		}
		args.Key = body.Key
	}
	if text := r.param("relay-factor"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, newError(http.StatusBadRequest, fmt.Sprintf("Error parsing relay factor: %v", err))
		}
		if n < 0 || n > maxRelayFactor {
			return nil, newError(http.StatusBadRequest, fmt.Sprintf("Error parsing relay factor: Relay factor must be in range: [0, %d]", maxRelayFactor))
		}
		args.RelayFactor = uint8(n)
	}
	args.LocalOnly = r.flag("local-only")
	if args.LocalOnly && what != messages.ListKeys {
		return nil, newError(http.StatusBadRequest, "Error validating local-only: argument 'local-only' is only valid for list requests")
	}
	return args, nil
}

// askPools executes a keyring operation in the gossip pools of all datacenters. The error lists the
// errors of all pools and members.
func askPools(r *request, args *wire.KeyringRequest) ([]*wire.KeyringResponse, error) {
	var reply wire.KeyringResponses
	if err := dispatch.Do(r.Context(), r.access(), dispatch.KeyringOperation, args, &reply); err != nil {
		return nil, err
	}
	isUnmanaged := func(pool *wire.KeyringResponse) bool {
		return !errors.Is(wire.RemoteError(pool.Error), messages.ErrManagedKeys)
	}
	if len(reply.Responses) > 0 && !slices.ContainsFunc(reply.Responses, isUnmanaged) {
		return nil, newError(http.StatusBadRequest, messages.ErrManagedKeys.Error())
	}
	var texts []string
	for _, pool := range reply.Responses {
		if pool.Error == "" {
			continue
		}
		title := pool.Datacenter + " (LAN)"
		if pool.WAN {
			title = "WAN"
		}
		texts = append(texts, fmt.Sprintf("%s error: %s", title, pool.Error))
		for _, member := range slices.Sorted(maps.Keys(pool.Messages)) {
			texts = append(texts, member+": "+pool.Messages[member])
		}
	}
	if len(texts) > 0 {
		return nil, errorList(texts)
	}
	return reply.Responses, nil
}
