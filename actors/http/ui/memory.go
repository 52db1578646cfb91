package ui

import "context"

// Memory accounts for the API responses from which a page is built. Its methods are safe for concurrent use.
type Memory interface {
	// Grow adds the bytes of a response. It returns an error if the agent has no memory for them.
	Grow(ctx context.Context, bytes int) error
	// Reset reports that the page no longer holds any response.
	Reset()
}

// memoryKey is the context key of the Memory.
type memoryKey struct{}

// WithMemory returns the context for a request whose page counts towards m. Without it, a page has no limit.
func WithMemory(ctx context.Context, m Memory) context.Context {
	return context.WithValue(ctx, memoryKey{}, m)
}

// FromPage reports whether a request to the API was made for a page.
func FromPage(ctx context.Context) bool { return ctx.Value(memoryKey{}) != nil }

func memoryOf(ctx context.Context) Memory {
	if m, ok := ctx.Value(memoryKey{}).(Memory); ok {
		return m
	}
	return unlimited{}
}

// unlimited is the Memory without a limit.
type unlimited struct{}

// Grow implements Memory.
func (unlimited) Grow(context.Context, int) error { return nil }

// Reset implements Memory.
func (unlimited) Reset() {}

// countedResponse keeps a response only if there is memory for it.
type countedResponse struct {
	*response
	ctx    context.Context
	weight int   // how often each byte counts
	err    error // why the body is incomplete
}

// Write implements http.ResponseWriter.
func (r *countedResponse) Write(p []byte) (int, error) {
	if r.err == nil {
		r.err = memoryOf(r.ctx).Grow(r.ctx, r.weight*len(p))
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.response.Write(p)
}

// discardedResponse drops the body of a response.
type discardedResponse struct{ response }

// Write implements http.ResponseWriter.
func (*discardedResponse) Write(p []byte) (int, error) { return len(p), nil }
