package gossip

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/serf"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// userEventLimit limits the size of a user event, name and payload together, in bytes.
// The event shares a packet with other gossip.
const userEventLimit = 512

// inPool reports whether the agent is in the pool. If not, it refuses the request.
func (a *gossipActor) inPool(req messages.Refuser) bool {
	switch {
	case a.shared.leaving:
		req.Refuse(messages.ErrLeaving)
	case a.lib == nil && a.cfg.AwaitsRestore():
		req.Refuse(errAwaitsRestore)
	case a.lib == nil:
		req.Refuse(messages.ErrUnavailable)
	default:
		return true
	}
	return false
}

func (a *gossipActor) changeKeyring(msg *messages.ChangeKeyring) {
	if a.cfg.Credentials != nil {
		msg.Refuse(messages.ErrManagedKeys)
		return
	}
	if !a.inPool(msg) {
		return
	}
	if msg.Verb != messages.ListKeys {
		if _, err := decodeKey(msg.Key.Reveal()); err != nil {
			msg.Refuse(err)
			return
		}
	}
	pool, keys := a.cfg.Pool, a.lib.serf.KeyManager()
	runAsync(a.bridge, msg, func() (messages.KeyringChanged, error) {
		return changeKeys(pool, keys, msg)
	})
}

// changeKeys sends the operation to all members. It returns their answers even with an
// error.
func changeKeys(pool messages.Pool, keys *serf.KeyManager, msg *messages.ChangeKeyring) (messages.KeyringChanged, error) {
	var resp *serf.KeyResponse
	var err error
	options := &serf.KeyRequestOptions{RelayFactor: msg.RelayFactor}
	switch msg.Verb {
	case messages.ListKeys:
		resp, err = keys.ListKeysWithOptions(options)
	case messages.InstallKey:
		resp, err = keys.InstallKeyWithOptions(msg.Key.Reveal(), options)
	case messages.UseKey:
		resp, err = keys.UseKeyWithOptions(msg.Key.Reveal(), options)
	case messages.RemoveKey:
		resp, err = keys.RemoveKeyWithOptions(msg.Key.Reveal(), options)
	default:
		err = fmt.Errorf("unknown keyring operation %q; use list, install, use or remove", msg.Verb)
	}
	if resp == nil {
		return messages.KeyringChanged{Pool: pool}, err
	}
	delete(resp.PrimaryKeys, "") // counts the members that were not asked for their primary key
	return messages.KeyringChanged{
		Pool:        pool,
		NumNodes:    resp.NumNodes,
		NumResp:     resp.NumResp,
		NumErr:      resp.NumErr,
		Messages:    resp.Messages,
		Keys:        resp.Keys,
		PrimaryKeys: resp.PrimaryKeys,
	}, err
}

func (a *gossipActor) fireUserEvent(msg *messages.FireUserEvent) {
	if !a.inPool(msg) {
		return
	}
	if size := len(msg.Name) + len(msg.Payload); size > userEventLimit {
		msg.Refuse(fmt.Errorf("user event %.64q is %d bytes long with its payload, the limit is %d", msg.Name, size, userEventLimit))
		return
	}
	s := a.lib.serf
	runAsync(a.bridge, msg, func() (messages.Unit, error) {
		return messages.Unit{}, s.UserEvent(msg.Name, msg.Payload, msg.Coalesce)
	})
}

// setTags changes the tags of this agent. They stay in force after a restart of the
// actor.
func (a *gossipActor) setTags(msg *messages.SetTags) {
	tags, changed := changeTags(a.shared.tags, msg)
	if !changed {
		return
	}
	if err := checkTags(fitTags(tags)); err != nil {
		a.log.Error(a.cfg.logPrefix()+" tags were not changed", zap.Error(err))
		return
	}
	a.shared.tags = tags
	if a.lib != nil && !a.shared.leaving {
		a.sendTags()
	}
}

// advertisedTags returns the tags as the pool should see them.
func (a *gossipActor) advertisedTags() map[string]string {
	return fitTags(a.shared.tags)
}

// sendTags sends the tags to the pool, one update at a time.
func (a *gossipActor) sendTags() {
	if a.sendingTags {
		a.tagsChanged = true
		return
	}
	a.sendingTags = true
	a.bridge.setTags(a.lib.serf, a.advertisedTags())
}

// tagsSent continues with the next update if the tags have changed meanwhile.
func (a *gossipActor) tagsSent(ctx actor.Context, err error) {
	if err != nil {
		a.log.Warn(a.cfg.logPrefix()+" the pool may learn of the new tags late", zap.Error(err))
	}
	a.refresh(ctx, nil)
	a.sendingTags = false
	if a.tagsChanged {
		a.tagsChanged = false
		a.sendTags()
	} else {
		a.resumeJoins()
	}
}
