package transport

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// answerWith writes the path of the request.
func answerWith(w http.ResponseWriter, path string) {
	w.Header().Set("Content-Length", fmt.Sprint(len(path)))
	_, _ = io.WriteString(w, path)
}

// TestWait has requests wait between others on the same connection, with and without pipelining.
func TestWait(t *testing.T) {
	s, _ := startServer(t, 1, func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.Path
		if Refused(r, "") || !CanWait(w) {
			t.Errorf("%s is refused, or cannot wait", path)
		}
		if !strings.HasPrefix(path, "/later") {
			answerWith(w, path)
			return
		}
		Wait(w, func(w *Waiting) {
			time.AfterFunc(time.Millisecond, w.Wake)
			if !w.Sleep(time.Now().Add(time.Minute)) {
				t.Errorf("%s was not woken", path)
			}
			answerWith(w, path)
		})
	})
	c, in := dial(t, s)
	for i := range 6 {
		paths := []string{fmt.Sprint("/later", i), fmt.Sprint("/now", i), fmt.Sprint("/later/again", i)}
		if i%2 == 0 {
			send(t, c, paths...)
		}
		for _, path := range paths {
			if i%2 == 1 {
				send(t, c, path)
			}
			if got := receive(t, in); got != "200 "+path {
				t.Errorf("%q, want the answer to %s", got, path)
			}
		}
	}
}

// TestSleepEnds checks what ends the sleep of a request, beside Wake.
func TestSleepEnds(t *testing.T) {
	slept := make(chan string, 1)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		wait := time.Minute
		if r.URL.Path == "/short" {
			wait = time.Millisecond
		}
		Wait(w, func(w *Waiting) {
			woken := w.Sleep(time.Now().Add(wait))
			slept <- fmt.Sprint(woken, " ", w.Gone())
			answerWith(w, "/")
		})
	})
	c, in := dial(t, s)
	send(t, c, "/short")
	if got := <-slept + " " + receive(t, in); got != "false false 200 /" {
		t.Errorf("the time is over: %s", got)
	}
	send(t, c, "/long", "/"+strings.Repeat("x", bufferSize)) // net/http serves the second one, which can't wait
	if got := <-slept + " " + receive(t, in); got != "false false 200 /" {
		t.Errorf("the buffer is full: %s", got)
	}
	c, _ = dial(t, s)
	send(t, c, "/long")
	c.Close()
	if got := <-slept; got != "false true" {
		t.Errorf("the client has gone: %s", got)
	}
}

// TestClientGone checks that the context of a request ends when the client closes the connection, and
// that what the client sends meanwhile is not lost.
func TestClientGone(t *testing.T) {
	ended := make(chan error, 1)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		wait := func(ctx context.Context, w http.ResponseWriter) {
			ctx, cancel := context.WithTimeout(ctx, 4*watchDelay)
			defer cancel()
			if r.URL.Path == "/gone" {
				ctx = r.Context()
			}
			<-ctx.Done()
			ended <- context.Cause(ctx)
			answerWith(w, r.URL.Path)
		}
		if r.URL.RawQuery == "" {
			wait(r.Context(), w)
			return
		}
		Wait(w, func(w *Waiting) { wait(w.Context(), w) })
	})
	for _, query := range []string{"", "?later"} {
		c, in := dial(t, s)
		send(t, c, "/slow"+query)
		send(t, c, "/slower"+query)
		for _, want := range []string{"200 /slow", "200 /slower"} {
			if err := <-ended; err != context.DeadlineExceeded { //nolint:errorlint // a context returns it as it is
				t.Errorf("%s ended with %v", want, err)
			}
			if got := receive(t, in); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
	}
	c, _ := dial(t, s)
	send(t, c, "/gone")
	c.Close()
	if err := <-ended; err != context.Canceled { //nolint:errorlint // a context returns it as it is
		t.Errorf("the client has gone: %v", err)
	}
}

// TestContextOfAnsweredRequest: a context that is first used after the answer has ended.
func TestContextOfAnsweredRequest(t *testing.T) {
	contexts := make(chan context.Context, 1)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		contexts <- r.Context()
		answerWith(w, "/")
	})
	c, in := dial(t, s)
	send(t, c, "/", "/")
	receive(t, in)
	ctx := <-contexts
	receive(t, in) // the first request has ended
	if <-ctx.Done(); ctx.Err() == nil {
		t.Error("the context has not ended")
	}
}

// TestShutdown checks that idle connections are closed at once, and others with their answer.
func TestShutdown(t *testing.T) {
	began, proceed := make(chan bool), make(chan bool)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			answerWith(w, "/")
			return
		}
		began <- true
		<-proceed
		answerWith(w, r.URL.Path)
	})
	idle, idleIn := dial(t, s)
	send(t, idle, "/")
	receive(t, idleIn)
	used, usedIn := dial(t, s)
	send(t, used, "/busy")
	<-began
	s.Shutdown(t.Context())
	if _, err := idleIn.ReadByte(); err != io.EOF {
		t.Errorf("the idle connection: %v", err)
	}
	proceed <- true
	resp, err := http.ReadResponse(usedIn, nil)
	if err != nil || !resp.Close {
		t.Errorf("the last answer of the other connection: %+v, %v", resp, err)
	}
}

// TestCloseWhileWaiting checks that a waiting request is answered although the Server was closed.
func TestCloseWhileWaiting(t *testing.T) {
	waits := make(chan *Waiting)
	s, _ := startServer(t, 0, func(w http.ResponseWriter, _ *http.Request) {
		Wait(w, func(w *Waiting) {
			waits <- w
			w.Sleep(time.Now().Add(time.Minute))
			answerWith(w, "/")
		})
	})
	c, in := dial(t, s)
	send(t, c, "/")
	w := <-waits
	s.Close()
	w.Wake()
	if got := receive(t, in); got != "200 /" {
		t.Errorf("%q", got)
	}
	if _, err := in.ReadByte(); err != io.EOF {
		t.Errorf("afterwards: %v", err)
	}
}
