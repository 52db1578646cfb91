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
