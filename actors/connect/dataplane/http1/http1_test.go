package http1

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// FuzzRequest checks that net/http parses every request that the server accepts identically, and ends it at the same byte.
func FuzzRequest(f *testing.F) {
	f.Add("GET /a%2Fb?c HTTP/1.1\r\nHost: a\r\nx-a: 1\r\nX-A:  2 \r\n\r\nrest")
	f.Add("POST http://b/ HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\nabrest")
	f.Add("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: Chunked\r\nTrailer: X-T\r\n\r\n2;x\r\nab\r\n0\r\nX-T: 1\r\n\r\nrest")
	f.Fuzz(func(t *testing.T, input string) {
		in := bufio.NewReader(strings.NewReader(input))
		ours, err := readRequest(in, MaxHeadBytes)
		if err != nil {
			return
		}
		ourBody, err := io.ReadAll(&body{in: in, left: ours.ContentLength})
		if err != nil || len(input) > 4096 { // net/http has a lower limit for trailers
			return
		}
		other := bufio.NewReader(strings.NewReader(strings.TrimPrefix(input, "\r\n")))
		theirs, err := http.ReadRequest(other)
		if errors.As(err, new(url.EscapeError)) {
			return // a percent sign in the path does not affect the framing
		}
		if err != nil {
			t.Fatalf("net/http refuses it: %v", err)
		}
		theirBody, err := io.ReadAll(theirs.Body)
		for _, r := range []*http.Request{ours, theirs} {
			delete(r.Header, "Cache-Control") // net/http adds it to Pragma
		}
		a := []any{ours.Method, ours.URL, ours.Host, ours.Header, ours.ContentLength, ours.Close, string(ourBody), in.Buffered()}
		b := []any{theirs.Method, theirs.URL, theirs.Host, theirs.Header, theirs.ContentLength, theirs.Close, string(theirBody), other.Buffered()}
		if err != nil || !reflect.DeepEqual(a, b) {
			t.Errorf("here     %v\nnet/http %v, %v", a, b, err)
		}
	})
}

// FuzzResponse checks that net/http parses every response that the client accepts identically, and ends it at the same byte.
func FuzzResponse(f *testing.F) {
	const chunks = "Transfer-Encoding: Chunked\r\nTrailer: X-T\r\n\r\n2;x\r\nab\r\n0\r\nX-T: 1\r\n\r\nrest"
	for _, status := range []string{"1 200 OK", "0 200", "1 103 ", "1 204 No Content", "1 304 x", "1 +200 OK", "1 0200 OK"} {
		for _, rest := range []string{chunks, "x-a: 1\nX-A:  2 \n\nab", "Connection: keep-alive\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nabrest"} {
			f.Add("HTTP/1."+status+"\r\n"+rest, http.MethodGet)
			f.Add("HTTP/1."+status+"\nConnection: close\n"+rest, http.MethodHead)
		}
	}
	f.Fuzz(func(t *testing.T, input, method string) {
		in, other := bufio.NewReader(strings.NewReader(input)), bufio.NewReader(strings.NewReader(input))
		lines, err := readLines(in, false, MaxHeadBytes)
		if err != nil {
			return
		}
		ours, err := parseResponse(lines)
		if err != nil || len(input) > 4096 { // net/http has a lower limit for trailers
			return
		}
		if bodiless(method, ours.StatusCode) {
			ours.ContentLength = 0
		}
		ourBody, err := io.ReadAll(&body{in: in, left: ours.ContentLength})
		if _, invalid := announced(ours.Header); err != nil || invalid != nil { // net/http rejects forbidden trailers, and the client drops them
			return
		}
		theirs, err := http.ReadResponse(other, &http.Request{Method: method})
		if err != nil {
			t.Fatalf("net/http rejects it: %v", err)
		}
		theirBody, err := io.ReadAll(theirs.Body)
		for _, name := range []string{"Cache-Control", "Connection", "Trailer"} { // net/http adds or removes these
			delete(ours.Header, name)
			delete(theirs.Header, name)
		}
		a := []any{ours.Proto, ours.Status, ours.StatusCode, ours.Header, ours.Close || ours.ContentLength == noLength, string(ourBody), in.Buffered()}
		b := []any{theirs.Proto, theirs.Status, theirs.StatusCode, theirs.Header, theirs.Close, string(theirBody), other.Buffered()}
		if err != nil || !reflect.DeepEqual(a, b) {
			t.Errorf("here     %v\nnet/http %v, %v", a, b, err)
		}
	})
}

// served returns the client's end of a connection to a server.
func served(draining context.Context, handler http.HandlerFunc) net.Conn {
	client, c := net.Pipe()
	go func() {
		defer c.Close()
		(&Server{Handler: handler, Draining: draining, HeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}).Serve(context.Background(), c, bufio.NewReader(c))
	}()
	return client
}

func TestServer(t *testing.T) {
	const ok, chunks = "HTTP/1.1 200 OK\r\n", "Transfer-Encoding: chunked\r\n"
	for _, tt := range []struct {
		name, requestBody, want string
		closedAfter             time.Duration
	}{
		{"nothing", "", "", 10 * time.Second},
		{"half a head", "GET / HTTP/1.1\r\n", "", 10 * time.Second},
		{"half of a second head", "GET / HTTP/1.1\r\nHost: a\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\n\r", ok + "Content-Length: 2\r\n\r\nok", 10 * time.Second},
		{"half a body", "PUT /read HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\na", ok + chunks + "Connection: close\r\n\r\n1\r\na\r\n0\r\n\r\n", time.Minute},
		{"two at once", "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\naHEAD / HTTP/1.1\r\nHost: a\r\n\r\n", ok + "Content-Length: 2\r\n\r\nok" + ok + "Content-Length: 2\r\n\r\n", time.Minute},
		{"a long body that is not wanted", "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 999999\r\n\r\n", ok + "Content-Length: 2\r\nConnection: close\r\n\r\nok", 0},
		{"HTTP/1.0", "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\nPUT /read HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 1\r\n\r\na",
			ok + "Content-Length: 2\r\nConnection: keep-alive\r\n\r\nok" + ok + "Connection: close\r\n\r\na", 0},
		{"trailers", "PUT /read HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nTrailer: T\r\n" + chunks + "\r\n1\r\na\r\n0\r\nT: 1\r\n\r\n",
			"HTTP/1.1 100 Continue\r\n\r\n" + ok + chunks + "\r\n1\r\na\r\n0\r\nT: 1\r\n\r\n", time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := served(t.Context(), func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/read" {
					w.Header().Set("Content-Length", "2")
					fmt.Fprint(w, "ok")
					return
				}
				_, _ = io.Copy(w, r.Body)
				w.Header()[http.TrailerPrefix+"T"] = r.Trailer["T"]
			}), time.Now()
			go io.WriteString(c, tt.requestBody) //nolint:errcheck // the answer shows it
			if got, _ := io.ReadAll(c); string(got) != tt.want || time.Since(began) != tt.closedAfter {
				t.Errorf("%s: closed after %s with %q\nwant %s and %q", tt.name, time.Since(began), got, tt.closedAfter, tt.want)
			}
		})
	}
}

// TestSlowResponse makes a client wait longer than every timeout, send another request, and disconnect during that one.
func TestSlowResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Bool
		c := served(t.Context(), func(_ http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(time.Hour):
			case <-r.Context().Done():
				ended.Store(true)
			}
		})
		fmt.Fprint(c, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, err := http.ReadResponse(bufio.NewReader(c), &http.Request{Method: http.MethodHead}); err != nil || ended.Load() {
			t.Fatalf("a client that waits: %v, its request was ended: %t", err, ended.Load())
		}
		fmt.Fprint(c, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
		c.Close()
		if time.Sleep(time.Second); !ended.Load() {
			t.Error("the request of a client that is gone goes on")
		}
	})
}

// TestDraining checks that a draining server serves a request already in transit and closes an idle connection.
func TestDraining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open, drain := context.WithCancel(t.Context())
		busy, idle := served(open, http.NotFound), served(open, http.NotFound)
		synctest.Wait()
		drain()
		began := time.Now()
		fmt.Fprint(busy, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		if got, _ := io.ReadAll(busy); !strings.Contains(string(got), "Connection: close") {
			t.Errorf("the answer is %q", got)
		}
		if _, _ = io.ReadAll(idle); time.Since(began) != drainGrace {
			t.Errorf("an idle connection is closed after %s", time.Since(began))
		}
	})
}

func TestClient(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/early":
			http.Error(w, "too long", http.StatusRequestEntityTooLarge)
		case "/raw":
			c, _, _ := http.NewResponseController(w).Hijack()
			defer c.Close()
			fmt.Fprint(c, r.URL.Query().Get("a"))
		default:
			n, _ := io.Copy(io.Discard, r.Body)
			w.Header().Set("Trailer", "T")
			fmt.Fprint(w, n)
			w.Header()["T"] = r.Trailer["T"]
		}
	}))
	defer server.Close()
	var dials atomic.Int64
	client := &Client{MaxIdle: 1, IdleTimeout: time.Minute, Dial: func(_ context.Context, address string) (net.Conn, error) {
		dials.Add(1)
		return net.Dial("tcp", address)
	}}
	defer client.Close()
	send := func(path string, size, length int64) string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+path, io.LimitReader(zeros{}, size))
		if err != nil {
			t.Fatal(err)
		}
		r.ContentLength, r.Trailer = length, http.Header{"T": {"1"}}
		resp, err := client.RoundTrip(r)
		if err != nil {
			return "no answer"
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(text)), " ", resp.Trailer["T"], err)
	}
	if got := send("/", 0, 0) + send("/", 10, 10); got != "200 0 [] <nil>200 10 [] <nil>" || dials.Load() != 1 {
		t.Errorf("two requests: %s, over %d connections", got, dials.Load())
	}
	server.CloseClientConnections()
	for _, tt := range []struct {
		path         string
		size, length int64
		want         string
	}{
		{"/", 10, 10, "200 10 [] <nil>"},
		{"/", 1e6, 1e6, "200 1000000 [] <nil>"},
		{"/", 1e6, -1, "200 1000000 [1] <nil>"},
		{"/", 5, 10, "no answer"},
		{"/", 20, 10, "no answer"},
		{"/early", 1e9, 1e9, "413 too long [] <nil>"},
		{"/raw?a=HTTP/1.1+103+Hint%0A%0AHTTP/1.0+200%0A%0Aold", 0, 0, "200 old [] <nil>"},
		{"/raw?a=HTTP/1.1+200%0AConnection:close%0AContent-Length:9%0A%0Ahalf", 0, 0, "200 half [] unexpected EOF"},
		{"/raw?a=HTTP/1.1+200%0AContent-Length:1%0ATransfer-Encoding:chunked%0A%0A", 0, 0, "no answer"},
		{"/raw?a=SSH-2.0%0A%0A", 0, 0, "no answer"},
		{"/?a b", 0, 0, "no answer"},
	} {
		if got := send(tt.path, tt.size, tt.length); got != tt.want {
			t.Errorf("%s with %d of %d bytes: %s, want %s", tt.path, tt.size, tt.length, got, tt.want)
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }
