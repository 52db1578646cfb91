package render

import (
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
	out := &output{done: ctx.Done(), bytes: make([]byte, 0, size+size/16)}
	err := jsonv2.MarshalWrite(out, v, json.DefaultOptionsV1())
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return out.bytes, err
}

// output collects the parts of a large value, until done is closed.
type output struct {
	done  <-chan struct{}
	bytes []byte
}

// Write implements io.Writer.
func (o *output) Write(part []byte) (int, error) {
	select {
	case <-o.done:
		return 0, context.Canceled
	default:
		o.bytes = append(o.bytes, part...)
		return len(part), nil
	}
}
