// Package tier keeps slow tests out of `make test`. It has no dependencies, so any test can import it.
package tier

import "testing"

// Long marks a test that takes more than about two seconds. It is skipped with -short, and runs in CI.
func Long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("a long test: run it without -short")
	}
}

// Size returns quick with -short, and otherwise full. Use it for the number of generated cases, the size of a cluster, or a period of
// virtual time. It must be called after the flags are parsed.
func Size[T any](quick, full T) T {
	if testing.Short() {
		return quick
	}
	return full
}
