package dataplane_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// rawHTTP2 sends headers, given as names and values, and a one-byte body. It returns the response's status, or the code of a reset.
func rawHTTP2(t *testing.T, address string, fields ...string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	var block bytes.Buffer
	for i, encoder := 0, hpack.NewEncoder(&block); i < len(fields); i += 2 {
		_ = encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
	}
	fmt.Fprint(c, http2.ClientPreface)
	framer := http2.NewFramer(c, c)
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_ = framer.WriteSettings()
	_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})
	_ = framer.WriteData(1, true, []byte("x"))
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return err.Error()
		}
		switch frame := frame.(type) {
		case *http2.MetaHeadersFrame:
			return frame.PseudoValue("status")
		case *http2.RSTStreamFrame:
			return frame.ErrCode.String()
		}
	}
}

// TestClientErrors sends bad requests to an upstream that ejects an instance at its first error. Both instances must stay in use.
func TestClientErrors(t *testing.T) {
	const absolutePath = "PROTOCOL_ERROR" // net/http resets the stream before the proxy sees it
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			instance := func(name string) int {
				return serve(t, func(w http.ResponseWriter, r *http.Request) {
					_, _ = io.Copy(io.Discard, r.Body)
					fmt.Fprint(w, name)
				}, protocol == "http2")
			}
			url := callerOf(t, protocol, func(up *proxy.Upstream) {
				up.Settings.Config = map[string]any{"passive_health_check": map[string]any{"max_failures": 1, "max_ejection_percent": 50, "base_ejection_time": "1h"}}
				route := rewriting(api.ServiceRouteHTTPMatch{PathPrefix: "/derived"}, "")
				big := strings.Repeat("%REQ(big)%", 20)
				route.Destination.RequestHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"Host": "%REQ(to)%", "Big": big}}
				routed(up, route)
			}, instance("a"), instance("b"))
			for _, tt := range []struct {
				method, host, path, want string
				more                     []string
			}{
				{"POST", "a", "/a?b c", "400", nil}, {"POST", "a", "/a b", "400", nil}, {"POST", "a", "http://a/b", absolutePath, nil},
				{"PO ST", "a", "/", "400", nil}, {"POST", "a b", "/", "400", nil},
				{"POST", "a", "/", "400", []string{"trailer", "a b"}},
				{"POST", "a", "/", "400", []string{"content-length", "5"}},
				{"POST", "a", "/derived", "400", []string{"to", "a b"}},
				{"POST", "a", "/derived", "431", []string{"big", strings.Repeat("a", 4000)}},
				{"POST", "a", "/%00", "200", []string{"content-type", "application/grpc"}},
			} {
				if tt.want == "431" && protocol == "http" {
					continue // the instance's proxy responds
				}
				fields := append([]string{":method", tt.method, ":scheme", "http", ":authority", tt.host, ":path", tt.path}, tt.more...)
				if got := rawHTTP2(t, strings.TrimPrefix(url, "http://"), fields...); got != tt.want {
					t.Errorf("%.30q: got %s, want %s", fields, got, tt.want)
				}
				for _, name := range []string{"a", "b"} {
					until(t, name, func() string { return readAll(t, postStream(t, url, false, strings.NewReader("x"), nil)) })
				}
			}
		})
	}
}
