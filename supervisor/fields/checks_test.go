package fields

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
)

const pollInterval = 5 * time.Millisecond

// checkCases has the fields that decide how a check runs. Each check is registered as it is, and with the field set to the value.
// The patterns match "STATUS: OUTPUT", followed by " (held)" once /twice has stopped responding. See targets for the placeholders.
var checkCases = []struct{ field, value, check, without, with string }{
	{"HTTP", `"http://$HTTP/503"`, `"HTTP": "http://$HTTP/200"`, "^passing", "^critical.*503"},
	{"Method", `"PUT"`, `"HTTP": "http://$HTTP/200"`, "got GET", "got PUT"},
	{"Header", `{"X-A": ["b"]}`, `"HTTP": "http://$HTTP/200"`, "header=;", "header=b;"},
	{"Body", `"b"`, `"HTTP": "http://$HTTP/200", "Method": "PUT"`, "body=;", "body=b;"},
	{"PassingStatuses", `[503]`, `"HTTP": "http://$HTTP/503"`, "^critical.*503", "^passing"},
	{"WarningStatuses", `[503]`, `"HTTP": "http://$HTTP/503"`, "^critical.*503", "^warning"},
	{"BodyContains", `"absent"`, `"HTTP": "http://$HTTP/200"`, "^passing", "^critical.*required text"},
	{"TLSSkipVerify", `true`, `"HTTP": "https://$TLS/200"`, "^critical.*certificate", "^passing"},
	{"TLSServerName", `"a.test"`, `"HTTP": "https://$TLS/200", "TLSSkipVerify": true`, "sni=;", "sni=a.test;"},
	{"TCP", `"$HTTP"`, `"TCP": "$CLOSED"`, "^critical: .", "^passing"},
	{"TCPUseTLS", `true`, `"TCP": "$HTTP"`, "^passing", "^critical.*tls"},
	{"UDP", `"$UDP"`, `"UDP": "127.0.0.1:99999"`, "^critical: .", "^passing"},
	{"GRPC", `"$GRPC/missing"`, `"GRPC": "$GRPC"`, "^passing", "^critical.*unknown service"},
	{"GRPCUseTLS", `true`, `"GRPC": "$GRPC"`, "^passing", "^critical.*tls"},
	{"H2PING", `"$GRPC"`, `"H2PING": "$CLOSED", "H2PingUseTLS": false`, "^critical: .", "^passing"},
	{"H2PingUseTLS", `true`, `"H2PING": "$GRPC", "H2PingUseTLS": false`, "^passing", "^critical.*tls"},
	{"Args", `["echo", "two"]`, `"Args": ["echo", "one"]`, "one", "two"},
	{"DockerContainerID", `"box"`, `"Args": ["echo", "one"]`, "^passing", "^critical.*box"},
	{"AliasService", `"missing"`, `"AliasService": "aliased", "Interval": null`, "^passing", "^critical: ."},
	{"AliasNode", `"missing"`, `"AliasService": "aliased", "Interval": null`, "^passing", "^critical: ."},
	{"TTL", `"1ms"`, `"TTL": "1h", "Status": "passing", "Interval": null`, "^passing", "^critical: TTL"},
	{"Interval", `"20ms"`, `"HTTP": "http://$HTTP/twice/200/200/$ID", "Interval": "1h"`, "", "held"},
	{"Timeout", `"1ms"`, `"HTTP": "http://$HTTP/twice/200/200/$ID"`, "^passing.*held", "^critical: ."},
	{"SuccessBeforePassing", `3`, `"HTTP": "http://$HTTP/twice/503/200/$ID"`, "^passing.*held", "^critical.*held"},
	{"FailuresBeforeCritical", `3`, `"HTTP": "http://$HTTP/twice/200/503/$ID"`, "^critical.*held", "^(passing|warning).*held"},
	{"FailuresBeforeWarning", `1`, `"HTTP": "http://$HTTP/twice/200/503/$ID", "FailuresBeforeCritical": 9, "FailuresBeforeWarning": 9`, "^passing.*held", "^warning.*held"},
}

// behaviours shows the effect of the fields that need more than one write and one look, and returns their results.
func (w *agentWorld) behaviours(t *testing.T) map[string]result {
	shown := result{accepted: true, effects: map[observer]bool{inCheck: true}}
	known := map[string]result{}
	register := func(id, check string) {
		check = strings.ReplaceAll(w.targets.Replace(check), "$ID", id)
		w.put(registerPaths[ignored.Check], encode(parse(fmt.Sprintf(`{"Name": %q, "ServiceID": "checked", "Interval": "50ms", "Timeout": "1h", %s}`, id, check))))
	}
	w.put(registerPaths[ignored.Service], `{"Name": "aliased"}`)
	w.put(registerPaths[ignored.Service], `{"Name": "checked"}`)
	for _, c := range checkCases {
		register("without-"+c.field, c.check)
		register("with-"+c.field, fmt.Sprintf("%s, %q: %s", c.check, c.field, c.value))
		known[ignored.Check+" "+c.field] = shown
	}
	for _, c := range checkCases {
		w.awaitCheck("with-"+c.field, c.with)
		if state := w.awaitCheck("without-"+c.field, c.without); regexp.MustCompile(c.with).MatchString(state) {
			t.Errorf("%s: the check is %q without the field, too", c.field, state)
		}
	}
	w.clear()
	for subject, path := range map[string]string{ignored.Service: "Proxy.Expose.Checks", api.ServiceDefaults: "Expose.Checks", api.ProxyDefaults: "Expose.Checks"} {
		w.showExposedChecks(subject)
		known[subject+" "+path] = shown
	}
	w.showSessionCheck("Check")
	w.showSessionCheck("Checks")
	for _, path := range []string{"Check.Type", "Checks.Type", "Check.Definition.SessionName", "Checks.Definition.SessionName"} {
		known[ignored.Catalog+" "+path] = shown
	}
	w.showTagOverride()
	known["service EnableTagOverride"] = shown
	// The shortest delay is a minute, so TestDeregistersOverdueServices in actors/health shows this one in virtual time.
	known["check DeregisterCriticalServiceAfter"] = shown
	return known
}

// awaitCheck waits until a check's state matches a pattern, and returns the state.
func (w *agentWorld) awaitCheck(id, pattern string) (state string) {
	defer func() {
		if w.t.Failed() {
			w.t.Logf("the check %s is %q", id, state)
		}
	}()
	w.await("the check "+id+" to match "+pattern, func() bool {
		held := w.targets.requests(id) > 2
		checks, err := w.client.Agent().Checks()
		w.must(err)
		if state = checks[id].Status + ": " + strings.ReplaceAll(checks[id].Output, "\n", " "); held {
			state += " (held)"
		}
		return regexp.MustCompile(pattern).MatchString(state)
	})
	return state
}

// showExposedChecks sets Expose.Checks in a sidecar's registration or in a config entry, which gives the service's check a port.
func (w *agentWorld) showExposedChecks(subject string) {
	register := func(expose bool) {
		w.put(registerPaths[ignored.Service], fmt.Sprintf(`{"Name": "global", "Port": 80, "Check": {"HTTP": "http://%s/200", "Interval": "1h"},
			"Connect": {"SidecarService": {"Port": 21000, "Check": {"TTL": "1h"}, "Proxy": {"Expose": {"Checks": %t}}}}}`, w.targets.http, expose))
	}
	exposed := func() bool {
		checks, err := w.client.Agent().Checks()
		w.must(err)
		return checks["service:global"].ExposedPort != 0
	}
	register(false)
	w.await("a check that is not exposed", func() bool { return !exposed() })
	if subject == ignored.Service {
		register(true)
	} else {
		w.put("config", fmt.Sprintf(`{"Kind": %q, "Name": "global", "Expose": {"Checks": true}}`, subject))
		defer func() {
			_, err := w.client.ConfigEntries().Delete(subject, "global", nil)
			w.must(err)
		}()
	}
	w.await("a check that is exposed by "+subject, exposed)
	w.clear()
}

// showSessionCheck registers checks through a registration's Check or Checks. Only the one with the type session and the session's
// name passes once that session exists.
func (w *agentWorld) showSessionCheck(key string) {
	for id, check := range map[string]object{
		"tracking": {"Type": "session", "Definition": object{"SessionName": "s"}},
		"mistyped": {"Type": "ttl", "Definition": object{"SessionName": "s"}},
		"unnamed":  {"Type": "session", "Definition": object{"SessionName": "other"}},
	} {
		check["CheckID"], check["Status"] = id, api.HealthCritical
		body := object{"Node": "ext", "Address": "10.0.0.3", key: check}
		if key == "Checks" {
			body[key] = []any{check}
		}
		w.put(registerPaths[ignored.Catalog], encode(body))
	}
	w.put("session/create", `{"Name": "s", "Node": "ext", "NodeChecks": ["tracking"]}`)
	checks, _, err := w.client.Health().Node("ext", nil)
	w.must(err)
	passing := slices.DeleteFunc(checks, func(c *api.HealthCheck) bool { return c.Status != api.HealthPassing })
	if len(passing) != 1 || passing[0].CheckID != "tracking" {
		w.t.Errorf("%s: the passing checks are %s", key, encode(passing))
	}
	w.clear()
}

// showTagOverride changes a service's tags in the catalog. Registering it again restores them, unless the override is enabled.
func (w *agentWorld) showTagOverride() {
	for _, enabled := range []bool{false, true} {
		service := &api.AgentServiceRegistration{Name: fmt.Sprint("override-", enabled), Tags: []string{"own"}, EnableTagOverride: enabled}
		w.must(w.client.Agent().ServiceRegister(service))
		stored := func() *api.CatalogService {
			found, _, err := w.client.Catalog().Service(service.Name, "", nil)
			w.must(err)
			return append(found, &api.CatalogService{})[0]
		}
		w.await(fmt.Sprint("the tags with EnableTagOverride=", enabled), func() bool { // the agent's first write still sets its own tags
			w.put(registerPaths[ignored.Catalog], encode(api.CatalogRegistration{
				Node: agentNode, SkipNodeUpdate: true, Service: &api.AgentService{ID: service.Name, Service: service.Name, Tags: []string{"changed"}, EnableTagOverride: enabled},
			}))
			service.Port++
			w.must(w.client.Agent().ServiceRegister(service))
			w.await("the new port in the catalog", func() bool { return stored().ServicePort == service.Port })
			return slices.Equal(stored().ServiceTags, []string{"changed"}) == enabled
		})
	}
}

// targets runs the servers that checks probe, and replaces their placeholders. Over HTTP, /STATUS echoes the request with that
// status, and /twice/STATUS/STATUS/ID does so for two requests and holds all later ones. It also serves as a Docker engine without containers.
type targets struct {
	*strings.Replacer
	http string

	mu     sync.Mutex
	counts map[string]int
}

func (s *targets) requests(id string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[id]
}

func (s *targets) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts := strings.Split(r.URL.Path, "/")[1:]
	status := parts[0]
	if status == "twice" {
		s.mu.Lock()
		s.counts[parts[3]]++
		n := s.counts[parts[3]]
		s.mu.Unlock()
		if n > 2 {
			<-r.Context().Done()
			return
		}
		status = parts[n]
	}
	if status != "200" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	body, _ := io.ReadAll(r.Body)
	connection := r.TLS
	if connection == nil {
		connection = &tls.ConnectionState{}
	}
	fmt.Fprintf(w, "got %s %s; header=%s; body=%s; sni=%s;", r.Method, r.URL.Path, r.Header.Get("X-A"), body, connection.ServerName)
}

func startTargets(t *testing.T) *targets {
	s := &targets{counts: map[string]int{}}
	plain, secure := httptest.NewServer(s), httptest.NewUnstartedServer(s)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener) //nolint:errcheck // it ends with Stop
	t.Cleanup(server.Stop)

	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { udp.Close() })
	go func() {
		for buffer := make([]byte, 64); ; {
			_, from, err := udp.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = udp.WriteTo([]byte("ok"), from)
		}
	}()
	s.http = plain.Listener.Addr().String()
	s.Replacer = strings.NewReplacer("$HTTP", s.http, "$TLS", secure.Listener.Addr().String(), "$GRPC", listener.Addr().String(),
		"$UDP", udp.LocalAddr().String(), "$CLOSED", "127.0.0.1:0")
	return s
}
