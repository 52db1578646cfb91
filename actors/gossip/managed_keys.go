package gossip

import (
	"bytes"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/messages"
)

// loadManagedKeys makes ring equal to the keys in Credentials. If a key is invalid, ring stays unchanged.
func (c Config) loadManagedKeys(ring *memberlist.Keyring) error {
	var keys [][]byte
	for i, text := range c.Credentials.Load().GossipKeys {
		key, err := decodeKey(text)
		if err != nil {
			return c.errorf("key number %d from the servers: %w; replace it with `consul credentials rotate-gossip-key`", i+1, err)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return c.errorf("this agent's credentials contain no gossip key; join it again with a new join token")
	}
	return setKeys(ring, keys)
}

// setKeys replaces the keys of a ring that is in use. It only ever removes the ring's last key, because RemoveKey shifts the
// following keys in a slice that memberlist reads without a lock. A key that follows an obsolete one is thus removed and added again,
// which can cost a packet. That does not happen in the consecutive steps of a rotation.
func setKeys(ring *memberlist.Keyring, keys [][]byte) error {
	err := errors.Join(ring.AddKey(keys[0]), ring.UseKey(keys[0]))
	obsolete := func(key []byte) bool {
		return !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
	}
	for have := ring.GetKeys(); err == nil && slices.ContainsFunc(have, obsolete); have = ring.GetKeys() {
		err = ring.RemoveKey(have[len(have)-1])
	}
	for _, key := range keys[1:] {
		err = errors.Join(err, ring.AddKey(key))
	}
	return err
}

// hideKeys gives Serf a copy of memberlist's configuration without the keyring, so that Serf's key queries have nothing to list or
// change. Call it from beforeStart: memberlist then holds the original, and has not yet received a message.
func hideKeys(conf *serf.Config) {
	keyless := *conf.MemberlistConfig
	keyless.Keyring = nil
	conf.MemberlistConfig = &keyless
}

func (a *gossipActor) syncKeys(ctx actor.Context, msg *messages.SyncGossipKeys) {
	if a.cfg.Credentials == nil {
		msg.Refuse(a.cfg.errorf("the servers do not manage this agent's keys; change them with `consul keyring`"))
		return
	}
	if !a.inPool(msg) {
		return
	}
	before := a.lib.keys.GetKeys()
	err := a.cfg.loadManagedKeys(a.lib.keys)
	if !slices.EqualFunc(before, a.lib.keys.GetKeys(), bytes.Equal) {
		a.advanceJoin(ctx, keysChanged)
		a.retryJoinsNow()
	}
	msg.Settle(messages.Unit{}, err)
}

// retryJoinsNow cancels the backoff of joins that may have failed because of outdated keys. An agent that was cut off while it was
// running reconnects through checkAbsence.
func (a *gossipActor) retryJoinsNow() {
	a.snapshotRetry = newRetryPlan(rejoinInterval, 0)
	for _, kind := range []timerKind{retryJoinTimer, rejoinTimer, snapshotJoinTimer} {
		if a.timers[kind].Pending() {
			a.startTimer(kind, 0)
		}
	}
}
