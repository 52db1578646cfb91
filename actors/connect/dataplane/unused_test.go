package dataplane

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestUnusedConnection sends a connection's first request late.
func TestUnusedConnection(t *testing.T) {
	for name, tt := range map[string]struct {
		after            time.Duration
		draining, served bool
	}{
		"within the idle timeout":  {idleTimeout - time.Second, false, true},
		"after the idle timeout":   {idleTimeout + time.Second, false, false},
		"soon after a drain began": {time.Second, true, true},
		"long after a drain began": {time.Minute, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &sidecar{ctx: t.Context(), cfg: &Config{Lifecycle: NewLifecycle()}}
			open, drain := context.WithCancel(t.Context())
			defer drain()
			client, c := net.Pipe()
			go func() {
				defer c.Close()
				p.newHTTPServer(open, http.NotFoundHandler()).serveAnonymous(&acceptedConn{Conn: c, open: open})
			}()
			if synctest.Wait(); tt.draining {
				drain()
			}
			time.Sleep(tt.after)
			fmt.Fprint(client, "GET / HTTP/1.0\r\n\r\n")
			if response, _ := io.ReadAll(client); strings.Contains(string(response), "404") != tt.served {
				t.Errorf("%s: got %q", name, response)
			}
		})
	}
}
