package transport

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
)

// answerWith writes the path of the request.
func answerWith(w http.ResponseWriter, path string) {
	w.Header().Set("Content-Length", fmt.Sprint(len(path)))
	_, _ = io.WriteString(w, path)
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
	go s.Shutdown(t.Context())
	if _, err := idleIn.ReadByte(); err != io.EOF {
		t.Errorf("the idle connection: %v", err)
	}
	proceed <- true
	resp, err := http.ReadResponse(usedIn, nil)
	if err != nil || !resp.Close {
		t.Errorf("the last answer of the other connection: %+v, %v", resp, err)
	}
}

// TestCloseEndsRequests checks that Close cancels a request in flight, and closes its connection.
func TestCloseEndsRequests(t *testing.T) {
	contexts := make(chan context.Context)
	s, _ := startServer(t, 0, func(_ http.ResponseWriter, r *http.Request) {
		contexts <- r.Context()
		<-r.Context().Done()
	})
	c, in := dial(t, s)
	send(t, c, "/")
	ctx := <-contexts
	s.Close()
	<-ctx.Done()
	if _, err := in.ReadByte(); err != io.EOF {
		t.Errorf("afterwards: %v", err)
	}
}
