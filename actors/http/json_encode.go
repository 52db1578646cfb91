package http

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// encodeJSON encodes an answer. A large one takes its memory from the Account of ctx, and ends with ctx.
func encodeJSON(ctx context.Context, v any, pretty bool) ([]byte, error) {
	size := memory.SizeOf(v)
	if size <= memory.Free {
		body, err := json.Marshal(v)
		return indent(body, pretty, err)
	}
	account, need := memory.Of(ctx), size
	list := reflect.ValueOf(v)
	if !isPlainList(list) {
		need *= 3 // json.Marshal encodes into a buffer that it doubles, and copies the result
	}
	if pretty {
		need += 2 * size
	}
	if err := account.Take(ctx, need); err != nil {
		return nil, err
	}
	var body []byte
	var err error
	if isPlainList(list) {
		body, err = encodeList(ctx, list, size)
	} else {
		body, err = json.Marshal(v)
	}
	body, err = indent(body, pretty, err)
	account.Keep(int64(len(body)))
	return body, err
}

func indent(body []byte, pretty bool, err error) ([]byte, error) {
	if err != nil || !pretty {
		return body, err
	}
	var out bytes.Buffer
	if err := json.Indent(&out, body, "", "    "); err != nil {
		return nil, err
	}
	out.WriteByte('\n')
	return out.Bytes(), nil
}

// isPlainList reports whether the JSON of a value is a list of that of its elements.
func isPlainList(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && !v.IsNil() && v.Type().Elem().Kind() != reflect.Uint8 &&
		!v.Type().Implements(reflect.TypeFor[json.Marshaler]())
}

// encodeList is json.Marshal for a list of about size bytes. It needs memory only for the result and for one
// element, and ends with ctx.
func encodeList(ctx context.Context, list reflect.Value, size int64) ([]byte, error) {
	out := bytes.NewBuffer(make([]byte, 0, size+size/16))
	encoder := json.NewEncoder(out)
	out.WriteByte('[')
	done := ctx.Done() // asked once: the connection is watched from then on
	for i := range list.Len() {
		select {
		case <-done:
			return nil, context.Cause(ctx)
		default:
		}
		if i > 0 {
			out.WriteByte(',')
		}
		if err := encoder.Encode(list.Index(i).Addr().Interface()); err != nil {
			return nil, err
		}
		out.Truncate(out.Len() - 1) // the encoder ends each value with a line break
	}
	out.WriteByte(']')
	return out.Bytes(), nil
}
