package dataplane_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// targetEcho starts an HTTP/1 service that responds with the request target, which net/http might reject.
func targetEcho(t *testing.T) int {
	return tcpService(t, func(c net.Conn) {
		in := bufio.NewScanner(c)
		in.Scan()
		_, target, _ := strings.Cut(strings.TrimSuffix(in.Text(), " HTTP/1.1"), " ")
		for in.Scan() && in.Text() != "" {
		}
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(target), target)
	})
}

// routed puts a router in front of an upstream's resolver. Requests that match no route are forwarded unchanged.
func routed(up *proxy.Upstream, routes ...*api.ServiceRoute) *proxy.Upstream {
	router := &wire.DiscoveryNode{}
	for _, route := range append(routes, nil) {
		router.Routes = append(router.Routes, &wire.DiscoveryRoute{NextNode: "r", Definition: route})
	}
	up.Chain.StartNode, up.Chain.Nodes["router"] = "router", router
	return up
}

func rewriting(match api.ServiceRouteHTTPMatch, prefix string) *api.ServiceRoute {
	return &api.ServiceRoute{Match: &api.ServiceRouteMatch{HTTP: &match}, Destination: &api.ServiceRouteDestination{PrefixRewrite: prefix}}
}

// TestRawTargets sends targets through two proxies, with each protocol between them. Routes and the service must see the raw bytes.
func TestRawTargets(t *testing.T) {
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			free := ports(t, 2)
			m := newMesh(t)
			m.add("api", "http", free[0], targetEcho(t))
			m.add("web", "http", 0, 1, routed(to(m.domain, "api", protocol, free[1], free[0]),
				rewriting(api.ServiceRouteHTTPMatch{PathPrefix: "/caf%C3%A9/"}, "/new%20one/"),
				rewriting(api.ServiceRouteHTTPMatch{PathExact: "/q", QueryParam: []api.ServiceRouteHTTPMatchQueryParam{{Name: "ids", Exact: "1;%32"}}}, "/matched"),
			))
			m.run()
			until(t, "/", func() string { return rawGet(free[1], "/") })
			cases := map[string]string{"/caf%C3%A9/50%": "/new%20one/50%", "/q?ids=1;%32": "/matched?ids=1;%32", "http://a/%zz?%": "/%zz?%", "http://a": "/"}
			for _, target := range []string{"/a%2Fb/auth0|17", "/a/%2e%2e/{b}", "/sale/100%", "/sale/100%?", "//a|b%2f", `//%\..`, "/%25%", "/a?%zz&b=+;", "/q?ids=1;2"} {
				cases[target] = target
			}
			for target, want := range cases {
				if got := rawGet(free[1], target); got != want {
					t.Errorf("%s arrives as %s, want %s", target, got, want)
				}
			}
		})
	}
}

// TestHeaderVariables sends a request through a route that sets headers. The expected values are Envoy's.
func TestHeaderVariables(t *testing.T) {
	free := ports(t, 2)
	values := map[string][2]string{ // by header: the configured value, and a pattern for the result
		"Percent": {"100%% sure", "100% sure"}, "Invalid": {"100%", "100%"}, "Path": {"%REQ(:PATH):6%", "/old/a"},
		"Fallback": {"a%REQ(None)%-%REQUEST_HEADER(None?Both)%", "a-client"}, "Both": {"set", "set,add"},
		"Empty": {"%REQ(None)%%RESP(A)%%RESPONSE_HEADER(A)%%REQUESTED_SERVER_NAME%%DOWNSTREAM_PEER_URI_SAN%", "client"}, "Unsupported": {"%TRACE_ID%", ""},
		"Remote": {"%DOWNSTREAM_REMOTE_ADDRESS% %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% %DOWNSTREAM_REMOTE_PORT%", "192.0.2.2:0 192.0.2.2 0"},
		"Direct": {"%DOWNSTREAM_DIRECT_REMOTE_ADDRESS% %DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT% %DOWNSTREAM_DIRECT_REMOTE_PORT%", `127.0.0.1:\d+ 127.0.0.1 \d+`},
		"Other":  {"%PROTOCOL% %RESPONSE_CODE% %START_TIME% %START_TIME(%s.%3f)% %HOSTNAME%", `HTTP/1.1 0 \d{4}-.*\.\d{3}Z \d{10}\.\d{3} \S+`},
	}
	for _, local := range []string{"DOWNSTREAM_LOCAL", "DOWNSTREAM_DIRECT_LOCAL"} {
		values[local] = [2]string{fmt.Sprintf("%%%s_ADDRESS%% %%%[1]s_ADDRESS_WITHOUT_PORT%% %%%[1]s_PORT%%", local), fmt.Sprintf("127.0.0.1:%d 127.0.0.1 %[1]d", free[1])}
	}
	route, untested := rewriting(api.ServiceRouteHTTPMatch{PathPrefix: "/old/"}, "/new/"), slices.Clone(headervalue.BuiltIn)
	route.Destination.RequestHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{}, Add: map[string]string{"Both": "add"}}
	route.Destination.ResponseHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"Response": "%RESPONSE_CODE% %RESP(:STATUS)% %RESP(Echo-Percent)% %REQ(:PATH)%"}}
	for name, v := range values {
		route.Destination.RequestHeaders.Set[name] = v[0]
		for _, used := range headervalue.Lenient(v[0]).Variables() {
			untested = slices.DeleteFunc(untested, func(name string) bool { return name == used.Name })
		}
	}
	if len(untested) > 0 {
		t.Errorf("no case uses %v", untested)
	}
	m := newMesh(t)
	m.add("api", "http", free[0], serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Envoy", fmt.Sprint(r.Header["X-Envoy-Original-Path"], r.Header["X-Envoy-Internal"]))
		for name := range values {
			w.Header().Set("Echo-"+name, strings.Join(r.Header.Values(name), ","))
		}
	}, false))
	m.add("web", "http", 0, 1, routed(to(m.domain, "api", "http", free[1], free[0]), route))
	m.run()
	var got http.Header
	until(t, "200 200 100% sure /new/abc", func() string {
		r, _ := http.NewRequest(http.MethodGet, fmt.Sprint("http://127.0.0.1:", free[1], "/old/abc"), nil)
		r.Header = http.Header{"Both": {"client"}, "Empty": {"client"}, "X-Envoy-Internal": {"true"}, "Unsupported": {"client"}, "X-Forwarded-For": {"192.0.2.1, 192.0.2.2"}}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		got = resp.Header
		return got.Get("Response")
	})
	if got.Get("Envoy") != "[/old/abc] []" {
		t.Errorf("X-Envoy-Original-Path and X-Envoy-Internal arrive as %s", got.Get("Envoy"))
	}
	for name, v := range values {
		if value := got.Get("Echo-" + name); !regexp.MustCompile("^" + v[1] + "$").MatchString(value) {
			t.Errorf("%s arrives as %q, want %s", v[0], value, v[1])
		}
	}
}
