package serverrpc

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// TestUnfinishedGRPCCalls starts one call more than a limit allows, and sends no requests. One of the calls is rejected.
func TestUnfinishedGRPCCalls(t *testing.T) {
	for _, tt := range []struct {
		name            string
		requests, calls int // requests 0: the default
		header          int // bytes
		want            string
	}{
		{"of_one_address", 0, maxIncomingCalls + 1, 0, "have not sent their request"},
		{"of_all_clients", 4, 5, 0, errBusy.Error()},
		{"with_large_headers", 4, 3, slotBytes, errBusy.Error()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startCatalogServer(t, "dc1", func(c *Config) { c.MaxAllRequests = tt.requests })
			client, results := s.grpcClient(t, nil), make(chan string, tt.calls)
			for range tt.calls {
				body, unsent := io.Pipe()
				t.Cleanup(func() { unsent.Close() })
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://server"+subscribeMethod, body)
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("Content-Type", "application/grpc")
				r.Header.Set("Padding", strings.Repeat("x", tt.header))
				go func() {
					resp, err := client.http.RoundTrip(r)
					if err != nil {
						results <- err.Error()
						return
					}
					results <- grpcStatus(resp)
					resp.Body.Close()
				}()
			}
			if got := <-results; !strings.Contains(got, tt.want) {
				t.Errorf("the first call ends with %q, want %q", got, tt.want)
			}
		})
	}
}
