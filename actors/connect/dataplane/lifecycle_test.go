package dataplane_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// portState reports whether a local port accepts connections.
func portState(port int) func() string {
	return func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return "refused"
		}
		c.Close()
		return "accepted"
	}
}

// sayOnce sends a line to the mirror behind a port, over a new connection.
func sayOnce(port int) string {
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	return say(c)
}

// TestOrderedStop stops a process while a request is in flight. The request must still reach an upstream in the same process, over
// a pooled and a new connection, and the idle connection must not hold up the stop.
func TestOrderedStop(t *testing.T) {
	free := ports(t, 4)
	dbPort, shopPort, toDB, toShop := free[0], free[1], free[2], free[3]
	begun, resume := make(chan struct{}), make(chan string)
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(begun)
		fmt.Fprint(w, <-resume)
	}))
	defer shop.Close()
	defer close(resume)
	m := newMesh(t)
	m.lifecycle = dataplane.NewLifecycle()
	m.add("db", "tcp", dbPort, mirror(t))
	m.add("shop", "http", shopPort, shop.Listener.Addr().(*net.TCPAddr).Port, to(m.domain, "db", "tcp", toDB, dbPort))
	m.run()
	remote := &meshKit{T: t, root: m.root, secret: m.secret, domain: m.domain, proxies: map[string]*proxy.Snapshot{}, deliver: map[string]func(*proxy.Snapshot){}}
	remote.lifecycle = dataplane.NewLifecycle()
	remote.add("web", "http", 0, 1, to(m.domain, "shop", "http", toShop, shopPort))
	remote.run()
	<-m.lifecycle.Configured()
	<-remote.lifecycle.Configured()
	pooled := reach(t, toDB)

	response := make(chan string, 1)
	go func() {
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(httptest.NewRequest(http.MethodGet, fmt.Sprint("http://127.0.0.1:", toShop), nil))
		if err != nil {
			response <- err.Error()
			return
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		response <- string(body)
	}()
	select {
	case <-begun:
	case got := <-response:
		t.Fatalf("the request did not reach the service: %s", got)
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		m.lifecycle.Stop(time.Hour)
	}()
	until(t, "refused", portState(shopPort))
	resume <- say(pooled) + " " + sayOnce(toDB)
	if got := <-response; got != "hello hello" {
		t.Errorf("the request in flight got %q", got)
	}
	<-stopped
	if got := portState(toDB)() + " " + portState(dbPort)(); got != "refused refused" {
		t.Errorf("after the stop, connections are %s", got)
	}
}

// TestDeregisteredKeepsUpstreams checks that a deregistered service still reaches its upstreams, and that its replacement gets
// the upstream port without waiting for the drain time.
func TestDeregisteredKeepsUpstreams(t *testing.T) {
	free := ports(t, 4)
	dbPort, oldPort, newPort, toDB := free[0], free[1], free[2], free[3]
	m := newMesh(t)
	m.drain = time.Hour
	m.add("db", "tcp", dbPort, mirror(t))
	m.add("old", "tcp", oldPort, 1, to(m.domain, "db", "tcp", toDB, dbPort))
	m.run()
	reach(t, toDB)
	m.runOnly("db")
	until(t, "refused", portState(oldPort))
	if got := sayOnce(toDB); got != "hello" {
		t.Errorf("a deregistered service cannot reach its upstream: %s", got)
	}

	m.mu.Lock()
	m.add("new", "tcp", newPort, 1, to(m.domain, "absent", "tcp", toDB))
	m.mu.Unlock()
	m.runOnly("db", "new")
	until(t, "closed", func() string { return sayOnce(toDB) }) // the new proxy's upstream has no instance
}

// TestDeregisteredStops checks that the upstream ports close after the drain time.
func TestDeregisteredStops(t *testing.T) {
	toDB := ports(t, 1)[0]
	m := newMesh(t)
	m.drain = time.Millisecond
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", toDB))
	m.run()
	until(t, "accepted", portState(toDB))
	m.runOnly()
	until(t, "refused", portState(toDB))
}
