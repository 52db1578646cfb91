package http

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// encodedJSON is a body that is already encoded, usually by a server.
type encodedJSON []byte

// marshaler is render.JSON or render.PooledJSON.
type marshaler func(context.Context, any) ([]byte, error)

// encodeJSON encodes an answer. A large one takes its memory from the Account of ctx, and ends with ctx.
func encodeJSON(ctx context.Context, marshal marshaler, v any, pretty bool) (_ []byte, err error) {
	body, encoded := v.(encodedJSON)
	if !encoded {
		body, err = marshal(ctx, v)
	}
	if pretty && err == nil {
		body, err = indent(ctx, body)
	}
	memory.Of(ctx).Keep(int64(len(body)))
	return body, err
}

func indent(ctx context.Context, body []byte) ([]byte, error) {
	if err := memory.Of(ctx).Take(ctx, 2*int64(len(body))); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := json.Indent(&out, body, "", "    "); err != nil {
		return nil, err
	}
	out.WriteByte('\n')
	return out.Bytes(), nil
}
