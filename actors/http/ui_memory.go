package http

import (
	"context"
	"math"
	"net/http"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// Estimates of the memory that a page takes for each byte of its input.
const (
	formCost     = 16 // a form is buffered, decoded, and shown again with HTML escapes if the change fails
	responseCost = 4  // an API response is copied, decoded and rendered
)

// maxForm returns the size of the largest form, in bytes. A form, such as a KV import, may cost half of the memory budget. The form for
// a binary value holds it in hexadecimal, and its original in base64.
func (a *api) maxForm() int64 {
	most := max(4<<20, 5*a.cfg.Limits.KVMaxValueSize)
	if budget := a.cfg.Memory; budget != nil {
		return max(most, budget.Limit()/2/formCost)
	}
	return most
}

// pageMemory charges a page of the web interface to the memory budget. It implements ui.Memory. It has a lock because a page may read
// from the API concurrently.
type pageMemory struct {
	request *request

	mu         sync.Mutex
	input      int64 // bytes of the form and the responses
	need, held int64
}

// takeForm reserves the memory for the form of a request, before it is read.
func (m *pageMemory) takeForm() error {
	r := m.request
	if r.Method != http.MethodPost {
		return nil
	}
	size := r.ContentLength
	if most := r.api.maxForm(); size < 0 || size > most {
		size = most
	}
	return m.add(r.Context(), size, formCost)
}

// Grow implements ui.Memory.
func (m *pageMemory) Grow(ctx context.Context, bytes int) error {
	return m.add(ctx, int64(bytes), responseCost)
}

// add charges a page at most a quarter of the budget. Its requests to the API have their own accounts, and must still fit into the half
// that the client gets.
func (m *pageMemory) add(ctx context.Context, bytes, cost int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, most := m.request, int64(math.MaxInt64)
	if budget := r.api.cfg.Memory; budget != nil {
		most = budget.Limit() / 4
	}
	need := min(m.need+bytes*cost, most)
	if m.input+bytes > memory.Free && need-m.held > memory.Free {
		if err := r.memory.Take(ctx, need-m.held); err != nil {
			if ctx.Err() == nil {
				r.api.limits.Log("request_memory", "rejecting a large form or page; see limits.request_memory", zap.String("client", r.RemoteAddr))
			}
			return err
		}
		r.memory.Keep(need)
		m.held = need
	}
	m.input, m.need = m.input+bytes, need
	return nil
}

// Reset implements ui.Memory.
func (m *pageMemory) Reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.request.memory.Close()
	m.input, m.need, m.held = 0, 0, 0
}
