package dataplane_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// eachProtocol runs a test through two proxies, with HTTP/1.1 and with HTTP/2 on all connections.
func eachProtocol(t *testing.T, configure func(*proxy.Upstream), service http.HandlerFunc, test func(t *testing.T, send sender)) {
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			url := callerOf(t, protocol, configure, serve(t, service, protocol == "http2"))
			transport := &http.Transport{Protocols: &http.Protocols{}}
			transport.Protocols.SetHTTP1(protocol == "http")
			transport.Protocols.SetUnencryptedHTTP2(protocol == "http2")
			defer transport.CloseIdleConnections()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			test(t, func(path string, body io.Reader, length int64) *http.Response {
				r, _ := http.NewRequestWithContext(ctx, http.MethodPost, url+path, body)
				r.ContentLength = length
				resp, err := transport.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				return resp
			})
		})
	}
}

type sender func(path string, body io.Reader, length int64) *http.Response

func readAll(t *testing.T, resp *http.Response) string {
	t.Helper()
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// TestHeadersDoNotWaitForTheBody sends a small body with a Content-Length only after the response has begun.
func TestHeadersDoNotWaitForTheBody(t *testing.T) {
	echo := func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		w.Header().Set("Content-Length", "4")
		_ = http.NewResponseController(w).Flush()
		_, _ = io.Copy(w, r.Body)
	}
	eachProtocol(t, func(*proxy.Upstream) {}, echo, func(t *testing.T, send sender) {
		body, out := io.Pipe()
		defer time.AfterFunc(time.Minute, func() { out.Close() }).Stop() // HTTP/1.1 waits for the body even after a timeout
		resp := send("/", body, 4)
		fmt.Fprint(out, "ping")
		if out.Close(); readAll(t, resp) != "ping" {
			t.Error("the body was not echoed")
		}
	})
}

// TestGRPCStreamsBothWays exchanges messages in turn, from one byte to more than a flow-control window, and then expects the trailers.
func TestGRPCStreamsBothWays(t *testing.T) {
	url := callerOf(t, "grpc", func(*proxy.Upstream) {}, serve(t, func(w http.ResponseWriter, r *http.Request) {
		for in := bufio.NewReader(r.Body); http.NewResponseController(w).Flush() == nil; {
			message, err := in.ReadString('\n')
			if err != nil {
				break
			}
			fmt.Fprint(w, message)
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}, true))
	body, out := io.Pipe()
	defer out.Close()
	resp := postStream(t, url, true, body, nil)
	in := bufio.NewReader(resp.Body)
	for _, repeats := range []int{0, 10_000, 1, 300_000, 0} {
		message := strings.Repeat("abcdefg", repeats) + "\n"
		fmt.Fprint(out, message)
		if echo, err := in.ReadString('\n'); echo != message {
			t.Fatalf("the echo of %d bytes differs, and has %d: %v", len(message), len(echo), err)
		}
	}
	if out.Close(); readAll(t, resp) != "" || resp.Trailer.Get("Grpc-Status") != "0" {
		t.Errorf("the trailers are %v", resp.Trailer)
	}
}

// TestAnnouncedTrailerIsNeverSent checks that the response still ends.
func TestAnnouncedTrailerIsNeverSent(t *testing.T) {
	service := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "X-Checksum")
		fmt.Fprint(w, "body")
		_ = http.NewResponseController(w).Flush()
	}
	eachProtocol(t, func(*proxy.Upstream) {}, service, func(t *testing.T, send sender) {
		resp := send("/", nil, 0)
		if _, announced := resp.Trailer["X-Checksum"]; readAll(t, resp) != "body" || !announced {
			t.Errorf("the trailers are %v", resp.Trailer)
		}
	})
}

// TestNotModifiedWithLength checks that the Content-Length of a 304 response is not taken for a missing body.
func TestNotModifiedWithLength(t *testing.T) {
	service := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		w.WriteHeader(http.StatusNotModified)
	}
	eachProtocol(t, func(*proxy.Upstream) {}, service, func(t *testing.T, send sender) {
		resp := send("/", nil, 0)
		if resp.Body.Close(); resp.StatusCode != http.StatusNotModified {
			t.Error(resp.Status)
		}
	})
}

// TestRouteChangesLocalReplies checks that a route's response headers, such as those for CORS, are also on the proxy's own errors.
func TestRouteChangesLocalReplies(t *testing.T) {
	configure := func(u *proxy.Upstream) {
		retryingOn()(u)
		to := u.Chain.Nodes[u.Chain.StartNode].Routes[0].Definition.Destination
		to.RequestTimeout, to.ResponseHeaders = time.Millisecond, &api.HTTPHeaderModifiers{Set: map[string]string{"X-Code": "%RESPONSE_CODE%"}}
	}
	frozen := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	eachProtocol(t, configure, frozen, func(t *testing.T, send sender) {
		resp := send("/", nil, 0)
		if text := readAll(t, resp); !strings.Contains(text, "timeout") || resp.Header.Get("X-Code") != "504" {
			t.Errorf("%q with %v", text, resp.Header)
		}
	})
}
