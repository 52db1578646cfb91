package serverrpc

import (
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

// maxSharedReply limits a reply that is encoded once for all agents. A larger one needs memory of the budget for each request.
const maxSharedReply = 1 << 20

// sharedReply is an encoded reply, without the value of LastContact: on a follower, that is another one for each request.
type sharedReply struct{ before, after []byte }

// encodedOnce returns what to send for a reply that is a copy of an answer. Hundreds of agents may wait for the same service, and
// encoding its instances would be most of what each costs. answer may be nil.
func encodedOnce(answer *querycache.Answer, reply any) any {
	r, ok := reply.(wire.Reply)
	if answer == nil || !ok {
		return reply
	}
	meta := r.Meta()
	name := fmt.Sprint("msgpack ", meta.Index, meta.KnownLeader, meta.ConsistencyLevel)
	shared, ok := answer.Encoding(name, func() (any, int) {
		if memory.SizeOf(reply) > maxSharedReply {
			return nil, 0
		}
		before, after, ok := wire.EncodeAround(reply, "LastContact")
		if !ok {
			return nil, 0
		}
		return sharedReply{before, after}, len(before) + len(after)
	}).(sharedReply)
	if !ok {
		return reply
	}
	return frame.Encoded{shared.before, wire.EncodeDuration(meta.LastContact), shared.after}
}
