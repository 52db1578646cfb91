package supervisor

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/cmd/consul/rpcclient"
	"github.com/actor-consul/consul/messages"
)

// When httpActor fails, all requests fail with it. When localActor fails, registrations
// of services fail with it.
const (
	httpActor  = "http"
	localActor = "local"
)

// TestCrash makes each actor of the tree fail under load, and checks that no acknowledged
// write is lost. The cases come from the tree, so a new actor is covered automatically.
// They run one at a time, because each counts the goroutines of the process.
func TestCrash(t *testing.T) {
	tier.Long(t)
	for _, c := range newFullBuilder(t).tree() {
		t.Run(c.name, func(t *testing.T) {
			if c.policy == noRestart {
				crashAndEnd(t, c.name)
			} else {
				crashAndRestart(t, c.name)
			}
		})
	}
}

// newSiteWith returns a server that has the named actor, and its tree. The server is secure only if the actor requires that.
func newSiteWith(t *testing.T, name string) (*site, []child) {
	s, b := newSite(t), newTestBuilder(t)
	if !slices.ContainsFunc(b.tree(), func(c child) bool { return c.name == name }) {
		token, _ := initialTokens(t)
		s.foundSecureCluster(token).cfg.ACL.DefaultPolicy = "allow"
		b.cfg.Secure, b.cfg.WAN = s.cfg.Secure, s.cfg.WAN
	}
	return s, b.tree()
}

// startRotation rotates a secure server's CA, which needs both the issuer and the credentials actor.
func (s *site) startRotation() (await func()) {
	if s.cfg.Secure == nil {
		return func() {}
	}
	s.await("a rotation to start", func() bool {
		status, _ := s.ask(s.t, http.MethodPut, "/v1/operator/credentials/rotate", `{"CA": true}`, matrixManager)
		return status == http.StatusOK
	})
	return func() {
		s.await("the rotation to complete", func() bool {
			_, text := s.ask(s.t, http.MethodGet, "/v1/operator/credentials", "", matrixManager)
			return strings.Contains(text, `"Current":true`) && !strings.Contains(text, `"CA":true`)
		})
	}
}

// crashAndRestart makes an actor fail, first once and then several times in a row. Only
// requests that need this actor may fail.
func crashAndRestart(t *testing.T, name string) {
	s, _ := newSiteWith(t, name)
	s.start()
	l := newLoad(s.at("http"))
	l.run(t, "before")
	l.progress(t)
	l.stop()
	s.checkPorts()
	before := countGoroutines()

	awaitRotation := s.startRotation()
	l.run(t, "during")
	l.progress(t)
	crashes := 0
	for _, at := range []int{1, 1, 3} {
		for range at {
			s.tell(name, &crash{"chaos"})
		}
		crashes += at
		s.awaitRestarted(name, crashes)
		l.progress(t)
	}
	l.stop()

	if name != httpActor && len(l.failed) > 0 || name != httpActor && name != localActor && len(l.failedRegistrations) > 0 {
		t.Errorf("%d requests failed, although they do not need %s: %v", len(l.failed)+len(l.failedRegistrations), name, l.lastFailures(5))
	}
	for other, info := range s.actors() {
		if other != name && info.Restarts != 0 {
			t.Errorf("%s was restarted %d times", other, info.Restarts)
		}
	}
	l.verify(t)
	awaitRotation()
	s.checkPorts()
	before.awaitEnd(t)

	s.stop()
	s.start()
	l.verify(t)
	s.stop()
}

// crashAndEnd makes an actor fail that cannot be restarted. The agent must end in order
// and name the reason. After its next start, no data may be missing.
func crashAndEnd(t *testing.T, name string) {
	s := newSite(t)
	s.start()
	l := newLoad(s.at("http"))
	l.run(t, "before")
	l.progress(t)
	s.tell(name, &crash{"chaos"})
	s.awaitEnd()
	l.stop()

	if got, want := fmt.Sprint(s.agent.Err()), name+" cannot continue: chaos"; got != want {
		t.Errorf("the agent ended with %q, want %q", got, want)
	}
	others := slices.DeleteFunc(newTestBuilder(t).tree(), func(c child) bool { return c.name == name })
	if got, want := s.events.stopEvents(), append([]string{"lost " + name}, orderedStop(others)...); !slices.Equal(got, want) {
		t.Errorf("it ended  %v\nit should %v", got, want)
	}

	s.start()
	l.verify(t)
	l.run(t, "after")
	l.progress(t)
	l.stop()
	l.verify(t)
	s.checkPorts()
	s.stop()
}

// awaitRestarted waits until an actor runs after this number of restarts.
func (s *site) awaitRestarted(name string, times int) {
	s.t.Helper()
	s.await(fmt.Sprintf("%s to run after %d failures", name, times), func() bool {
		info := s.actors()[name]
		return info.State == messages.ActorRunning && info.Restarts == times
	})
	if info := s.actors()[name]; info.LastFailure != "chaos" {
		s.t.Errorf("the last failure of %s is %q", name, info.LastFailure)
	}
}

// checkPorts sends a request to the ports 8300, 8400 and 8600. The load uses port 8500.
func (s *site) checkPorts() {
	s.t.Helper()
	pool := s.newPool()
	defer pool.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	if err := pool.Check(ctx, s.at("serverrpc"), time.Minute, false); err != nil {
		s.t.Errorf("port 8300: %v", err)
	}
	client, err := rpcclient.Dial(s.at("rpc"), patience)
	if err != nil {
		s.t.Fatalf("port 8400: %v", err)
	}
	defer client.Close()
	members, err := client.Members(false)
	if err != nil || len(members) != 1 || members[0].Name != s.cfg.Node.Name || members[0].Status != "alive" {
		s.t.Errorf("port 8400: members = %+v, %v", members, err)
	}
	s.checkDNS("udp")
	s.checkDNS("tcp")
}

// checkDNS asks for the address of this server. Its entry is in the catalog only a moment
// after the start.
func (s *site) checkDNS(network string) {
	s.t.Helper()
	ask := new(dns.Msg)
	ask.SetQuestion("consul.service.consul.", dns.TypeA)
	client := &dns.Client{Net: network, Timeout: patience}
	var got string
	ok := eventually(func() bool {
		answer, _, err := client.Exchange(ask, s.at("dns"))
		got = fmt.Sprint(answer, err)
		return err == nil && len(answer.Answer) == 1 && strings.Contains(answer.Answer[0].String(), s.cfg.Node.Address)
	})
	if !ok {
		s.t.Errorf("DNS over %s: %s", network, got)
	}
}

// TestCrashWhileLeaving makes each actor fail during a leave. The agent must still leave
// and stop completely.
func TestCrashWhileLeaving(t *testing.T) {
	t.Parallel()
	for _, c := range newFullBuilder(t).tree() {
		if c.policy == noRestart {
			continue // its failure ends the agent
		}
		t.Run(c.name, func(t *testing.T) {
			s, tree := newSiteWith(t, c.name)
			s.start()
			begun, err := s.agent.Leave(t.Context(), "test")
			if err != nil {
				t.Fatal(err)
			}
			s.tell(c.name, &crash{"chaos"})
			s.await("the failure", func() bool { // during the stop, it would change the order
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				all, err := s.agent.Actors(ctx) // after a failure of the leave coordinator, the agent may have ended already
				return err != nil || slices.ContainsFunc(all, func(a messages.ActorInfo) bool { return a.Name == c.name && a.LastFailure != "" })
			})
			for range begun.Progress {
			}
			begun.Delivered()
			s.awaitEnd()
			if err := s.agent.Err(); err != nil {
				t.Errorf("the agent ended with: %v", err)
			}
			if got, want := s.events.stopEvents(), orderedStop(tree); !slices.Equal(got, want) {
				t.Errorf("it ended  %v\nit should %v", got, want)
			}
			s.checkPortsClosed()
		})
	}
}

// checkPortsClosed checks that all sockets are closed.
func (s *site) checkPortsClosed() {
	s.t.Helper()
	for name, addr := range s.addr {
		if conn, err := net.Dial("tcp", addr.String()); err == nil {
			conn.Close()
			s.t.Errorf("after the end, %s still accepts connections, the port of %s", addr, name)
		}
	}
}

// TestCrashKeepsBlockingQueries restarts actors while a client waits in a blocking query.
// The query must go on, and end with the next write.
func TestCrashKeepsBlockingQueries(t *testing.T) {
	s := newSite(t)
	s.start()
	l := newLoad(s.at("http"))
	defer l.client.CloseIdleConnections()
	if body, status, err := l.do(http.MethodPut, "/v1/kv/load/watched", "old"); status != http.StatusOK {
		t.Fatal(body, err)
	}
	resp, err := l.client.Get(l.base + "/v1/kv/load/watched")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	index := resp.Header.Get("X-Consul-Index")

	woken := make(chan string, 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	go func() {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, l.base+"/v1/kv/load/watched?wait=10m&index="+index, nil)
		resp, err := l.client.Do(req)
		if err != nil {
			woken <- err.Error()
			return
		}
		defer resp.Body.Close()
		woken <- resp.Header.Get("X-Consul-Index")
	}()
	for _, name := range []string{"gossip-lan", "leader", "local", "logs", "rpc"} {
		s.tell(name, &crash{"chaos"})
		s.awaitRestarted(name, 1)
	}
	select {
	case early := <-woken:
		t.Errorf("woken before the write, with %s", early)
	default:
	}
	if body, status, err := l.do(http.MethodPut, "/v1/kv/load/watched", "new"); status != http.StatusOK {
		t.Fatal(body, err)
	}
	if got := <-woken; got == index || !isNumber(got) {
		t.Errorf("woken with %q, was at %s", got, index)
	}
	s.stop()
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
