package http

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/healthstream/streamtest"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	watcherToken = "watcher"
	readCatalog  = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } `
)

// streamCluster is a server and a client agent. Only watcherToken is restricted.
type streamCluster struct {
	*testAgent
	t              *testing.T
	server, client *api
	rights         atomic.Pointer[acl.Rights]
	hasReplica     atomic.Bool
}

func newStreamCluster(t *testing.T) *streamCluster {
	c := &streamCluster{testAgent: newTestAgent(t), t: t}
	c.setRules(readCatalog)
	cfg := dispatch.Config{
		Datacenter: "dc1", View: c.fsm.View, Status: &c.status, Raft: c.cfg.Raft, Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
		Rights: func(caller acl.Caller) acl.Rights {
			if secret, _ := caller.Secret(); secret == watcherToken {
				return *c.rights.Load()
			}
			return acl.Everything
		},
	}
	server, empty := dispatch.New(cfg), state.NewStore()
	c.cfg.Invoker = server
	c.server = c.api(t)

	cfg.Client, cfg.Status, cfg.Routes = true, new(messages.Published[messages.RaftStatus]), new(messages.Published[messages.Routes])
	cfg.Routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Name: nodeName, Datacenter: "dc1", Addr: netip.MustParseAddrPort("127.0.0.1:8300")}}}})
	cfg.View = func() *state.View {
		if c.hasReplica.Load() {
			return c.fsm.View()
		}
		return empty.View()
	}
	cfg.Call = func(ctx context.Context, _, method string, args wire.Request, reply any) error {
		m, _ := endpoint.Lookup(method)
		return server.As(acl.Token(args.TokenSecret())).Invoke(ctx, m, args, reply)
	}
	c.cfg.Invoker = dispatch.New(cfg)
	c.client = c.api(t)
	c.registerSelf(t, c.server)
	return c
}

func (c *streamCluster) setRules(rules string) {
	c.rights.Store(new(acl.Rights(&acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(rules)}}, acl.Options{})})))
}

func (c *streamCluster) deleteToken() {
	c.rights.Store(new(acl.Rights(&acl.Unresolved{Err: wire.ErrACLNotFound})))
}

func (c *streamCluster) put(node, service, id, status, output string) {
	c.register(c.t, c.server, fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Service":{"Service":%q,"ID":%q},"Check":{"CheckID":%[3]q,"ServiceID":%[3]q,"Status":%q,"Output":%q}}`,
		node, service, id, status, output))
}

// streamClient reads only when the test tells it to, so the agent's writes block in between.
type streamClient struct {
	streamtest.Copy
	t          *testing.T
	in         *bufio.Reader
	disconnect func()
}

// connect opens a stream, which resumes if the client has had one before.
func (s *streamClient) connect(a *api, query string) *streamClient {
	if s.disconnect != nil {
		s.disconnect()
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/health/stream?"+query, nil)
	r.Header.Set("X-Consul-Token", watcherToken)
	r.Header.Set("Last-Event-ID", s.LastEventID())
	in, out := io.Pipe()
	go func() {
		a.ServeHTTP(&lineReader{header: http.Header{}, in: out}, r)
		out.Close()
	}()
	s.in, s.disconnect = bufio.NewReader(in), func() { cancel(); in.Close() }
	s.t.Cleanup(s.disconnect)
	return s
}

func (c *streamCluster) connect(a *api, query string) *streamClient {
	return (&streamClient{t: c.t}).connect(a, query)
}

func (s *streamClient) next() streamtest.Event {
	s.t.Helper()
	e, err := s.Apply(s.in)
	if err != nil {
		s.t.Fatal(err)
	}
	return e
}

// batch reads up to a sync or end event. It returns the types of all events, and the data of the last one.
func (s *streamClient) batch() string {
	s.t.Helper()
	for types := ""; ; {
		e := s.next()
		if types += e.Type + " "; e.Type == "sync" || e.Type == "end" {
			return types + e.Data
		}
	}
}

func (s *streamClient) expect(want string) {
	s.t.Helper()
	if got := s.batch(); !strings.HasPrefix(got, want) {
		s.t.Fatalf("got the events %q, want %q", got, want)
	}
}

// TestHealthStreamMatchesReads applies a stream to a copy during random writes, restores, ACL changes and reconnections.
func TestHealthStreamMatchesReads(t *testing.T) {
	all := []string{"api", "db", "web", "web-2"}
	for seed, tt := range []struct {
		services []string
		query    string
	}{{nil, ""}, {[]string{"WEB", "db"}, ""}, {nil, "passing"}, {strings.Fields("WEB a b c d db e f g"), ""}, {all, "not-critical&filter=" + url.QueryEscape(`Node.Node != b`)}} {
		synctest.Test(t, func(t *testing.T) {
			c, random, query, services := newStreamCluster(t), rand.New(rand.NewPCG(uint64(seed), 1)), tt.query, all
			if tt.services != nil {
				query, services = query+"&service="+strings.Join(tt.services, ","), tt.services
			}
			s, backup, resumed := c.connect(c.server, query), new(bytes.Buffer), 0
			for step := range tier.Size(50, 150) {
				for range random.IntN(4) {
					c.randomChange(random, all, backup)
				}
				switch synctest.Wait(); random.IntN(4) {
				case 0:
					s.next() // often leaves a batch incomplete
				case 1:
					s.connect([]*api{c.server, c.client}[random.IntN(2)], query)
					if e := s.next(); e.Type == "upsert" || e.Type == "remove" {
						resumed++
					}
				default:
					s.awaitEqual(c.read(services, tt.query), fmt.Sprintf("seed %d, step %d", seed, step))
				}
			}
			if resumed == 0 {
				t.Errorf("seed %d: no stream resumed with changes", seed)
			}
		})
	}
}

func (c *streamCluster) randomChange(random *rand.Rand, services []string, backup *bytes.Buffer) {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	node, id, status := pick("a", "A", "b", "c"), pick("x", "X", "y", "z"), pick("passing", "passing", "warning", "critical")
	var err error
	switch n := random.IntN(24); {
	case n == 0:
		c.setRules(readCatalog + pick(``, `service "web" { policy = "deny" }`, `node "c" { policy = "deny" }`))
	case n == 1:
		c.hasReplica.Store(!c.hasReplica.Load())
	case n == 2 && backup.Len() == 0:
		err = catalog.WriteState(backup, c.fsm.View())
	case n == 2:
		err = c.fsm.Restore(io.NopCloser(backup))
		backup.Reset()
	case n < 6:
		call(c.server, "PUT", "/v1/catalog/deregister", fmt.Sprintf(`{"Node":%q,%q:%q}`, node, pick("ServiceID", "ServiceID", "CheckID"), pick(id, id, "")))
	case n < 8:
		c.register(c.t, c.server, fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.%d","Check":{"CheckID":"disk","Status":%q}}`, node, n, status))
	default:
		c.put(node, pick(append([]string{"Web"}, services...)...), id, status, pick("", "two\n\nlines"))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// read returns the instances that /v1/health/service shows to the watcher, sorted.
func (c *streamCluster) read(services []string, query string) (all []string) {
	for _, name := range services {
		var instances []json.RawMessage
		got := call(c.server, "GET", "/v1/health/service/"+name+"?"+query, "", "X-Consul-Token", watcherToken)
		if err := json.Unmarshal(got.Body.Bytes(), &instances); err != nil {
			c.t.Fatal(err, got.Body)
		}
		for _, n := range instances {
			all = append(all, string(n))
		}
	}
	slices.Sort(all)
	return all
}

// awaitEqual reads until the copy is as wanted. Heartbeats end the wait if it never is.
func (s *streamClient) awaitEqual(want []string, when string) {
	s.t.Helper()
	for range 30 {
		s.batch()
		if got, _ := s.Instances(); slices.Equal(got, want) {
			return
		}
	}
	got, _ := s.Instances()
	s.t.Fatalf("%s: the copy has\n%s\nwant\n%s", when, strings.Join(got, "\n"), strings.Join(want, "\n"))
}

func TestHealthStreamSendsOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStreamCluster(t)
		c.put("a", "web", "w", "passing", "")
		c.put("b", "web", "w", "passing", "")
		s, began := c.connect(c.server, "service=web"), time.Now()
		s.expect("reset upsert upsert sync {}")
		synctest.Wait()
		c.put("b", "web", "w", "critical", "")
		if s.expect("upsert sync {}"); time.Since(began) != 0 {
			t.Errorf("the change was noticed by polling, after %v", time.Since(began))
		}
		c.put("a", "db", "d", "passing", "")
		if s.expect("sync {}"); time.Since(began) != 15*time.Second {
			t.Errorf("got a heartbeat after %v", time.Since(began))
		}
		c.follow(time.Minute)
		s.expect(`sync {"Stale":true}`)
		c.lead()
		s.expect("sync {}")

		s.connect(c.client, "service=web").expect(`sync {"Forwarded":true}`) // nothing has changed, so any agent can resume
		c.hasReplica.Store(true)
		s.expect("sync {}")
		s.disconnect()
		c.put("a", "web", "w", "warning", "")
		s.connect(c.server, "service=web").expect("upsert sync {}")
		s.connect(c.server, "service=db").expect("reset upsert sync {}")
		s.disconnect()
		c.put("a", "db", "d", "warning", "")
		time.Sleep(6 * time.Minute) // the history expires
		s.connect(c.server, "service=db").expect("reset upsert sync {}")

		synctest.Wait()
		if c.server.inFlight.Count() != 1 {
			t.Error("a drain would not wait for the last event")
		}
		c.server.startDraining()
		s.expect(`end {"Reason":"leaving"`)
		if _, err := s.Apply(s.in); !errors.Is(err, io.EOF) {
			t.Errorf("after the last event: %v", err)
		}
	})
}

func TestHealthStreamACLs(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newStreamCluster(t)
			c.hasReplica.Store(!forwarded)
			c.put("a", "web", "w", "passing", "")
			c.put("a", "db", "d", "passing", "")
			s := c.connect(c.client, "")
			s.expect("reset upsert upsert sync")
			synctest.Wait()
			c.setRules(readCatalog + `service "db" { policy = "deny" }`)
			c.put("a", "db", "d", "passing", "hidden")
			s.expect("reset upsert sync")
			_, before, _ := strings.Cut(s.LastEventID(), "-")
			c.put("a", "db", "d", "critical", "hidden")
			if s.expect("sync"); !strings.HasSuffix(s.LastEventID(), before) {
				t.Error("the ID depends on a hidden instance")
			}
			synctest.Wait()
			c.deleteToken()
			s.expect(`end {"Reason":"denied","Error":"ACL not found"}`)
			if got := call(c.client, "GET", "/v1/health/stream?filter=(", "", "X-Consul-Token", watcherToken); got.Code != http.StatusForbidden {
				t.Errorf("a deleted token gets %s", statusAndBody(got))
			}
		})
	}
}

// TestHealthStreamInterruptsBatch changes something while the client is in the middle of a snapshot.
func TestHealthStreamInterruptsBatch(t *testing.T) {
	tier.Long(t)
	for want, change := range map[string]func(*streamCluster){
		`upsert end {"Reason":"denied"`: (*streamCluster).deleteToken,
		`upsert reset sync`:             func(c *streamCluster) { c.setRules("") },
		`upsert upsert upsert sync`:     func(c *streamCluster) { c.put("a", "web", "w", "critical", "") },
		`upsert end {"Reason":"slow"`: func(c *streamCluster) {
			other := c.connect(c.server, "service=web")
			other.batch()
			for i := range 350 { // more than the history keeps
				c.put("a", "web", "w", "passing", fmt.Sprint(i, strings.Repeat("x", 60<<10)))
				other.batch()
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newStreamCluster(t)
			for _, node := range []string{"a", "b", "c"} {
				c.put(node, "web", "w", "passing", "")
			}
			s := c.connect(c.server, "")
			s.next()
			synctest.Wait()
			change(c)
			time.Sleep(20 * time.Second)
			s.expect(want)
		})
	}
}

// TestForwardedStreamSkipsUnreadableServices counts the blocking queries that a stream causes at the server.
func TestForwardedStreamSkipsUnreadableServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStreamCluster(t)
		c.setRules(readCatalog + `service "db" { policy = "deny" }`)
		c.put("a", "web", "web", "passing", "")
		c.put("a", "db", "db", "passing", "")
		c.connect(c.client, "service=web,db,a,b,c,d,e,f,g,h").batch()
		time.Sleep(time.Second)
		if got := c.server.cfg.Invoker.Waiting(); got != 2 {
			t.Errorf("%d queries are waiting, want one for the service list and one for web", got)
		}
	})
}

func TestHealthStreamRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStreamCluster(t)
		c.put("a", "web", "w", "passing", "")
		for query, want := range map[string]string{
			"once":        "200 event: reset\nid: ",
			"index=12":    `400 invalid event ID "12"`,
			"service=a,":  "400 ?service contains an empty name",
			"tag=a":       "400 a health stream does not support ?tag",
			"filter=X==1": "400 Failed to create boolean expression evaluator",
			"ns=a":        "400 Invalid query parameter",
			"dc=other":    "500 No path to datacenter",
			"service=a" + strings.Repeat(",a", maxStreamServices): "400 ?service lists more than 4096 names",
		} {
			if got := statusAndBody(call(c.server, "GET", "/v1/health/stream?"+query, "")); !strings.HasPrefix(got, want) {
				t.Errorf("%.30s: got %q, want %q", query, got, want)
			}
		}
		plain := call(c.server, "GET", "/v1/health/stream?once", "").Body.String()
		for range maxCompressedStreams + 1 { // each stream returns its slot
			in, err := gzip.NewReader(call(c.server, "GET", "/v1/health/stream?once", "", "Accept-Encoding", "gzip").Body)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(in); string(got) != plain || err != nil {
				t.Fatalf("the compressed stream is %q, %v", got, err)
			}
		}
	})
}

func TestEventSourceSurvivesTemporaryErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStreamCluster(t)
		expect := func(query, want string) {
			t.Helper()
			got := call(c.server, "GET", "/v1/health/stream?"+query, "", "Accept", typeEventStream, "X-Consul-Token", watcherToken)
			if text := statusAndBody(got); !strings.HasPrefix(text, want) || (got.Code == http.StatusOK) != (got.Header().Get("Content-Type") == typeEventStream) {
				t.Errorf("%s: got %q with %v, want %q", query, text, got.Header(), want)
			}
		}
		const end = "200 event: end\ndata: "
		expect("dc=other", end+`{"Reason":"error","Error":"No path`)
		expect("dc=other&once", "500")
		expect("tag=a", "400")
		c.deleteToken()
		expect("", "403")
		c.setRules(readCatalog)
		c.server.startDraining()
		expect("dc=other", end+`{"Reason":"leaving"`)
	})
}

// deadlineWriter records a response's write deadline.
type deadlineWriter struct {
	*httptest.ResponseRecorder
	deadline atomic.Pointer[time.Time]
}

func (w *deadlineWriter) SetWriteDeadline(t time.Time) error {
	w.deadline.Store(&t)
	return nil
}

func TestEventWriterDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, out := newTestAgent(t).api(t), &deadlineWriter{ResponseRecorder: httptest.NewRecorder()}
		w := newEventWriter(&request{Request: httptest.NewRequest(http.MethodGet, "/", nil), api: a, out: &writer{ResponseWriter: out}})
		defer w.close()
		expect := func(when string, err error, want time.Time) {
			if got := out.deadline.Load(); err != nil || !got.Equal(want) {
				t.Errorf("%s: the deadline is %v, want %v; error: %v", when, got, want, err)
			}
		}
		expect("during a write", w.write("sync", "", nil), time.Now().Add(a.cfg.Limits.WriteTimeout))
		expect("between events", w.flush(), time.Time{})
		a.startDraining()
		synctest.Wait()
		expect("during a leave", nil, time.Now().Add(leaveWriteTimeout))
	})
}
