package dataplane

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestStalledClient writes to clients that read nothing.
func TestStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		us, client := net.Pipe()
		defer client.Close()
		c := &guarded{Conn: us, stall: time.Minute}
		begun := time.Now()
		if _, err := c.Write([]byte("x")); err == nil || time.Since(begun) != time.Minute {
			t.Errorf("a write that nobody reads ends after %s with %v, want a minute", time.Since(begun), err)
		}
		_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // as TLS does before it says goodbye
		begun = time.Now()
		if _, err := c.Write([]byte("x")); err == nil || time.Since(begun) != time.Second {
			t.Errorf("a write with a time limit ends after %s with %v, want a second", time.Since(begun), err)
		}
	})
}
