package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestHalfClose: a client closes its writing side while its request waits, and gets the whole answer. One that closes the connection
// ends the request.
func TestHalfClose(t *testing.T) {
	ended := make(chan bool, 1)
	proceed := make(chan bool)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-proceed:
			ended <- false
		case <-r.Context().Done():
			ended <- true
		}
		answerWith(w, r.URL.Path)
	})
	for _, tt := range []struct{ name, request string }{
		{"http_1.1", "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n"},
		{"http_1.0", "GET /wait HTTP/1.0\r\n\r\n"},
		{"line_feeds", "GET /wait HTTP/1.1\nHost: x\n\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, in := dial(t, s)
			if _, err := io.WriteString(c, tt.request); err != nil {
				t.Fatal(err)
			}
			if err := closeWrite(c); err != nil {
				t.Fatal(err)
			}
			if _, err := in.Peek(2); err != nil { // the server looks whether the client is there
				t.Fatal(err)
			}
			proceed <- true
			path := strings.Fields(tt.request)[1]
			if got := receive(t, in) + fmt.Sprint(" ", <-ended); got != "200 "+path+" false" {
				t.Errorf("after the client has closed its writing side: %q", got)
			}
			if rest, err := io.ReadAll(in); len(rest) > 0 || err != nil {
				t.Errorf("after the answer: %q, %v", rest, err)
			}

			c, _ = dial(t, s)
			if _, err := io.WriteString(c, tt.request); err != nil {
				t.Fatal(err)
			}
			c.Close()
			if !<-ended {
				t.Error("the request of a client that has gone has not ended")
			}
		})
	}
}

// TestHalfCloseAfterPipelining checks that the end of the input cancels none of the requests before it, even if it is read after a
// response was flushed.
func TestHalfCloseAfterPipelining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		c := pipeThrough(t, Config{Addrs: []string{"127.0.0.1:0"}}, client, &halfClosed{Conn: server}, func(w http.ResponseWriter, r *http.Request) {
			answerWith(w, fmt.Sprint(r.URL.Path, r.Context().Err()))
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Millisecond)
		})
		requests := bufio.NewWriter(c)
		send(t, requests, "/1", "/2", "/3")
		_ = requests.Flush()
		in := bufio.NewReader(c)
		for _, want := range []string{"200 /1<nil>", "200 /2<nil>", "200 /3<nil>"} {
			if got := receive(t, in); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		if _, err := in.ReadByte(); err != io.EOF {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// halfClosed is a connection whose input ends shortly after the first read.
type halfClosed struct {
	net.Conn
	read bool
}

func (c *halfClosed) Read(b []byte) (int, error) {
	if c.read {
		time.Sleep(time.Microsecond)
		return 0, io.EOF
	}
	c.read = true
	return c.Conn.Read(b)
}

// TestSilentStreamEnds has a client that disconnects just before its response begins. No later write reveals that.
func TestSilentStreamEnds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	proceed, ended := make(chan bool), make(chan bool)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		<-proceed
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		close(ended)
	})
	c, in := dial(t, s)
	send(t, c, "/")
	if err := closeWrite(c); err != nil {
		t.Fatal(err)
	}
	if _, err := in.Peek(1); err != nil { // the server has seen the end of the input
		t.Fatal(err)
	}
	close(proceed)
	if _, err := io.ReadAll(in); err != nil {
		t.Fatalf("the stream has not ended: %v", err)
	}
	<-ended
}

// A client that has only closed its writing side gets a long response, even if it reads slowly.
func TestHalfCloseOutlivesALongResponse(t *testing.T) {
	for name, pause := range map[string]struct{ writer, reader time.Duration }{
		"slow writer": {writer: maxSilence - time.Second},
		"slow reader": {reader: 10 * maxSilence},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			c, outlived := &Conn{Conn: server}, make(chan error, 1)
			go func() { outlived <- c.outlive() }()
			go func() {
				for err := error(nil); err == nil; {
					time.Sleep(pause.reader)
					_, err = client.Read(make([]byte, 1))
				}
			}()
			synctest.Wait()
			for range 10 {
				if _, err := c.Write([]byte("x")); err != nil {
					t.Fatal(err)
				}
				time.Sleep(pause.writer)
			}
			if len(outlived) > 0 {
				t.Errorf("%s: the request has ended during the response", name)
			}
			client.Close()
			if err := <-outlived; !errors.Is(err, io.EOF) {
				t.Errorf("%s: after the response: %v", name, err)
			}
			time.Sleep(pause.reader)
		})
	}
}
