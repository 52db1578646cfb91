package render

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"sync"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// maxBuffered is the size up to which a value is encoded in one piece.
const maxBuffered = 1 << 20

// maxCached is the estimated size of the largest item that a Cache keeps.
const maxCached = 8 << 10

// joined is a Joined of any type.
type joined interface {
	encode(context.Context) ([]byte, error)
}

// JSON is json.Marshal within the memory budget. Before it encodes a large value, it takes the memory from the Account of ctx. It stops
// when ctx is canceled.
func JSON(ctx context.Context, v any) ([]byte, error) { return encode(ctx, v, false) }

// PooledJSON is JSON for a result that the caller passes to memory.Recycle, and so does not keep.
func PooledJSON(ctx context.Context, v any) ([]byte, error) { return encode(ctx, v, true) }

func encode(ctx context.Context, v any, pooled bool) ([]byte, error) {
	if list, ok := v.(joined); ok {
		return list.encode(ctx)
	}
	size := memory.SizeOf(v)
	if err := memory.Of(ctx).Take(ctx, size); err != nil {
		return nil, err
	}
	if size <= maxBuffered {
		if !pooled || size <= memory.Free {
			return json.Marshal(v)
		}
		out := bytes.NewBuffer(memory.Buffer(int(size + size/3))[:0]) // package json grows a buffer that is four fifths full
		err := jsonv2.MarshalWrite(out, v, json.DefaultOptionsV1())
		return out.Bytes(), err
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

// Cache keeps the converted items of a published list, with their JSON. To drop removed items, it is emptied when it has received twice
// as many items as the list has.
type Cache[V any] struct {
	items sync.Map // *Item[V], by ID
	added atomic.Int64
}

// Item is an element of a JSON array, or a member of an object. It is immutable.
type Item[V any] struct {
	Value V
	size  int64
	json  func() ([]byte, error) // an array or object with only this item
}

// Joined is a JSON array or object of items. An object's items must be sorted by ID.
type Joined[V any] struct {
	Brackets string // "[]" or "{}"
	Total    int    // the length of the published list
	Cache    *Cache[V]
	Items    []*Item[V]
}

// Get returns the cached item for an ID if current reports that it matches the published data, and otherwise converts that data.
func (j *Joined[V]) Get(id string, current func(V) bool, convert func() (V, error)) (*Item[V], error) {
	if item, ok := j.Cache.items.Load(id); ok && current(item.(*Item[V]).Value) {
		return item.(*Item[V]), nil
	}
	v, err := convert()
	var alone any = []V{v}
	if j.Brackets == "{}" {
		alone = map[string]V{id: v}
	}
	item := &Item[V]{v, memory.SizeOf(alone), func() ([]byte, error) { return json.Marshal(alone) }}
	if err == nil && item.size <= maxCached {
		if j.Cache.added.Add(1) > 2*int64(j.Total) {
			j.Cache.items.Clear()
			j.Cache.added.Store(1)
		}
		item.json = sync.OnceValues(item.json)
		j.Cache.items.Store(id, item)
	}
	return item, err
}

// Add appends a value, which must not be modified afterwards.
func (j *Joined[V]) Add(id string, v V, equal func(a, b V) bool) {
	item, _ := j.Get(id, func(cached V) bool { return equal(cached, v) }, func() (V, error) { return v, nil })
	j.Items = append(j.Items, item)
}

func (j *Joined[V]) encode(ctx context.Context) ([]byte, error) {
	size := int64(0)
	for _, item := range j.Items {
		size += item.size
	}
	if err := memory.Of(ctx).Take(ctx, size); err != nil || size == 0 {
		return []byte(j.Brackets), err
	}
	out := &output{ctx: ctx, bytes: append(make([]byte, 0, size+size/16), j.Brackets[0])}
	for _, item := range j.Items {
		text, err := item.json()
		if err != nil {
			return nil, err
		}
		if _, err := out.Write(text[1:]); err != nil {
			return nil, err
		}
		out.bytes[len(out.bytes)-1] = ',' // replaces the item's closing bracket
	}
	return append(out.bytes[:len(out.bytes)-1], j.Brackets[1]), nil
}
