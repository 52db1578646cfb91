package transport

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
)

// echo answers with what it got.
func echo(w http.ResponseWriter, r *http.Request) {
	in, err := io.ReadAll(r.Body)
	got, _ := json.Marshal([]any{r.Method, r.URL, r.RequestURI, r.Proto, r.ProtoMajor, r.ProtoMinor, r.Host, r.Header, r.ContentLength, r.Close, r.TransferEncoding, r.Trailer, in, err != nil})
	got = append(got, describeTLS(r.TLS)...)
	_, _ = w.Write(got)
}

// exchange sends bytes to a server and returns all responses, without their dates.
func exchange(t testing.TB, address, sent string) (all []string) {
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	c = clientSide(t, c)
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(c, sent) // the server may close the connection earlier
	_ = closeWrite(c)
	in := bufio.NewReader(c)
	for {
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return all
		}
		body, err := io.ReadAll(resp.Body)
		resp.Header.Del("Date")
		all = append(all, fmt.Sprintf("%s %s %v close %t length %d\n%s %v", resp.Proto, resp.Status, resp.Header, resp.Close, resp.ContentLength, body, err))
	}
}

// startBoth starts a Server, and one of net/http alone.
func startBoth(t testing.TB) (ours, theirs string) {
	s, err := listen(t, Config{
		Logger: zap.NewNop(), Addrs: []string{"127.0.0.1:0"}, MaxConnsPerClient: func() int { return 0 }, ClientErrors: NewClientErrors(zap.NewNop()),
		MaxHeaderBytes: 16 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.Serve(t.Context(), http.HandlerFunc(echo), func(err error) { t.Errorf("a socket failed: %v", err) })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	bare := &http.Server{Handler: http.HandlerFunc(echo), MaxHeaderBytes: 16 << 10, ErrorLog: log.New(io.Discard, "", 0)}
	t.Cleanup(func() { bare.Close() })
	go bare.Serve(serverSide(t, l)) //nolint:errcheck // it ends with the test
	return s.Addrs()[0].String(), l.Addr().String()
}

// requests are whole conversations of a client.
var requests = map[string]string{
	"get":               "GET /whole HTTP/1.1\r\nHost: x\r\n\r\n",
	"put":               "PUT /whole HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabcGET /whole HTTP/1.1\r\nHost: x\r\n\r\n",
	"incomplete_body":   "PUT /whole HTTP/1.1\r\nHost: x\r\nContent-Length: 30\r\n\r\nabc",
	"large_body":        "PUT /whole HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n" + strings.Repeat("x", 100000) + "GET /whole HTTP/1.1\r\nHost: x\r\n\r\n",
	"chunked":           "PUT /whole HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\nGET /whole HTTP/1.1\r\nHost: x\r\n\r\n",
	"two_lengths":       "PUT /whole HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd",
	"expect":            "PUT /whole HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\nabc",
	"pipelined":         strings.Repeat("GET /whole HTTP/1.1\r\nHost: x\r\n\r\n", 300),
	"client_closes":     "GET /whole HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\nGET /whole HTTP/1.1\r\nHost: x\r\n\r\n",
	"http_1.0":          "GET /whole HTTP/1.0\r\n\r\n",
	"http_2":            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
	"no_host":           "GET /whole HTTP/1.1\r\n\r\n",
	"line_feeds":        "GET /whole HTTP/1.1\nHost: x\n\n",
	"chunked_bad":       "PUT /whole HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nz\r\nabc\r\n0\r\n\r\n",
	"too_long_header":   "GET /whole HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 50000) + "\r\n\r\n",
	"incomplete":        "GET /whole HTTP/1.1\r\nHost:",
	"incomplete_second": "GET /whole HTTP/1.1\r\nHost: x\r\n\r\nGET /whole",
	"three_bytes":       "GET",
	"nothing":           "",
}

// TestUnfinishedHeadFillsBuffer ends a request in a line that nearly fills net/http's buffer. net/http then reads a single byte, as
// it does to watch a client while a request is handled.
func TestUnfinishedHeadFillsBuffer(t *testing.T) {
	const bufferSize = 4 << 10
	ours, theirs := startBoth(t)
	for _, before := range []string{"", "GET /whole HTTP/1.1\r\n", "GET /whole HTTP/1.1\r\nHost: x\r\n\r\n"} {
		for size := bufferSize - 2; size <= bufferSize+1; size++ {
			sent := before + strings.Repeat("x", size)
			if got, want := exchange(t, ours, sent), exchange(t, theirs, sent); !slices.Equal(got, want) {
				t.Errorf("%d bytes after %q: got %q, want %q", size, before, got, want)
			}
		}
	}
}

// TestSameAsNetHTTP checks that Conn changes no request and no response.
func TestSameAsNetHTTP(t *testing.T) {
	ours, theirs := startBoth(t)
	for name, sent := range requests {
		t.Run(name, func(t *testing.T) {
			if got, want := exchange(t, ours, sent), exchange(t, theirs, sent); !reflect.DeepEqual(got, want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}
