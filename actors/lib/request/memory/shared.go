package memory

import "sync"

// Shared is an answer that is sent to several clients. It counts once, for the client that was first. The zero
// value is ready.
type Shared struct {
	mu      sync.Mutex
	users   int
	account Account
}

// Use counts n bytes until the result is called. It does not wait, because the answer exists already.
func (s *Shared) Use(a *Account, n int64) (done func()) {
	if n <= Free || a == nil || a.budget == nil {
		return func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users++; s.users == 1 {
		s.account = Account{budget: a.budget, client: a.client}
		s.account.Keep(n)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.users--; s.users == 0 {
			s.account.Close()
		}
	}
}

// buffers pools buffers of up to 1 MiB, by their capacity in units of Free. A new one costs more in page faults than it costs to fill it.
var buffers [1<<20/Free + 1]sync.Pool

// Buffer returns n bytes that may hold an earlier response, so the caller must overwrite them. It takes nothing from a Budget.
func Buffer(n int) []byte {
	units := (n-1)/Free + 1
	if n <= Free || units >= len(buffers) {
		return make([]byte, n)
	}
	if b, ok := buffers[units].Get().(*[]byte); ok {
		return (*b)[:n]
	}
	return make([]byte, n, units*Free)
}

// Recycle makes a result of Buffer available again. Nothing may refer to it afterwards. The call is optional, and b may be nil.
func Recycle(b []byte) {
	if units := cap(b) / Free; units > 1 && units < len(buffers) {
		buffers[units].Put(new(b))
	}
}
