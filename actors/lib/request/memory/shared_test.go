package memory

import "testing"

func TestBufferSize(t *testing.T) {
	for _, n := range []int{0, 1, Free, Free + 1, 2 * Free, Free + 2, 2*Free + 1, 1 << 20, 1<<20 + 1, 1<<20 + 2, 1 << 20} {
		b := Buffer(n)
		if len(b) != n || cap(b) >= n+Free {
			t.Errorf("Buffer(%d) has length %d and capacity %d", n, len(b), cap(b))
		}
		Recycle(b)
	}
	Recycle(nil)
}

// TestBufferIsReused makes many attempts, because a sync.Pool may drop any item.
func TestBufferIsReused(t *testing.T) {
	seen := map[*byte]bool{}
	for range 100 {
		b := Buffer(500_000)
		seen[&b[0]] = true
		Recycle(b)
	}
	if len(seen) > 60 {
		t.Errorf("100 calls allocated %d buffers", len(seen))
	}
}
