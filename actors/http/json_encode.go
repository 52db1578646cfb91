package http

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/render"
)

// encodedJSON is a list that a server has already encoded.
type encodedJSON []byte

// encodeJSON encodes an answer. A large one takes its memory from the Account of ctx, and ends with ctx.
func encodeJSON(ctx context.Context, v any, pretty bool) (_ []byte, err error) {
	body, encoded := v.(encodedJSON)
	if !encoded {
		body, err = render.JSON(ctx, v)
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
