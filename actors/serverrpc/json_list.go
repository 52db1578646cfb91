package serverrpc

import (
	"context"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/messages/wire"
)

// detachValue moves a large KV value from its entry to the trailer, and returns it. It returns nil if the reply must be sent as usual.
func (c *call) detachValue() []byte {
	reply, ok := c.reply.(*wire.IndexedDirEntries)
	if !ok || len(reply.Entries) != 1 || !c.args.(wire.Read).Options().AcceptsValue {
		return nil
	}
	if entry := *reply.Entries[0]; len(entry.Value) > memory.Free { // a copy, because the state owns the entry
		reply.Trailer, entry.Value = entry.Value, nil
		reply.Entries = wire.DirEntries{new(entry)}
	}
	return reply.Trailer
}

// listAsJSON returns the list in a call's reply as JSON, or nil if the reply must be sent as usual. answer may be nil; see encodedOnce.
func (c *call) listAsJSON(ctx context.Context, answer *querycache.Answer) ([]byte, error) {
	args, isRead := c.args.(wire.Read)
	reply, hasMeta := c.reply.(wire.Reply)
	if !isRead || !hasMeta || !args.Options().AcceptsJSON {
		return nil, nil
	}
	health := args.Options().JSONHealthFilter
	if forwarded := reply.Meta().Trailer; forwarded != nil || health < wire.HealthFilterNone || health > wire.HealthFilterPassing {
		return forwarded, nil
	}
	if answer != nil {
		shared, _ := answer.Encoding(fmt.Sprint("json ", health), func() (any, int) {
			list := render.List(reply, health)
			if list == nil || memory.SizeOf(list) > maxSharedReply {
				return nil, 0
			}
			encoded, _ := render.JSON(context.Background(), list) // after an error, each call gets its own below
			return encoded, len(encoded)
		}).([]byte)
		if shared != nil {
			return shared, c.memory.Take(ctx, int64(len(shared)))
		}
	}
	if list := render.List(reply, health); list != nil {
		return render.JSON(memory.With(ctx, &c.memory), list)
	}
	return nil, nil
}
