package render

import (
	"cmp"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// maxBuffered is the size up to which package json encodes a value into its own pooled buffer, and copies the result.
const maxBuffered = 1 << 20

// JSON is json.Marshal within the memory budget. Before it encodes a large value, it takes the memory from the Account of ctx. It stops
// when ctx is canceled.
func JSON(ctx context.Context, v any) ([]byte, error) {
	size := memory.SizeOf(v)
	if err := memory.Of(ctx).Take(ctx, size); err != nil {
		return nil, err
	}
	if size <= maxBuffered {
		return json.Marshal(v)
	}
	out := &output{ctx: ctx, bytes: make([]byte, 0, size+size/16)}
	err := jsonv2.MarshalWrite(out, v, json.DefaultOptionsV1())
	if err = cmp.Or(out.err, err); err != nil {
		return nil, err
	}
	return out.bytes, nil
}

// output collects the parts of a large value, within the memory budget of ctx.
type output struct {
	ctx   context.Context
	bytes []byte
	err   error // why it has stopped
}

// Write implements io.Writer. Escapes can make a text six times as long as its estimate.
func (o *output) Write(part []byte) (int, error) {
	if o.err = context.Cause(o.ctx); o.err != nil {
		return 0, o.err
	}
	if needed := len(o.bytes) + len(part); needed > cap(o.bytes) {
		size := max(needed, cap(o.bytes)*3/2)
		if o.err = memory.Of(o.ctx).Take(o.ctx, int64(size-cap(o.bytes))); o.err != nil {
			return 0, o.err
		}
		o.bytes = append(make([]byte, 0, size), o.bytes...)
	}
	o.bytes = append(o.bytes, part...)
	return len(part), nil
}
