package supervisor

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/serf/coordinate"
	"github.com/miekg/dns"
	"go.uber.org/zap"

	httpactor "github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The tests in this file go through every entrance of an agent with a caller that may do
// nothing, and fail for one that never asks what its caller may do. A new route, method or
// kind of DNS question needs a request in the tables below. The rights that the routes ask for
// are in docs/reference/http-api.md.

// hiddenValue is in the value of the key, which no answer may show.
const hiddenValue = "s3cr3t"

// witness notes which rights each caller is asked for. Only admin, reader, the clients of DNS and the parts
// of the agent have any; those of DNS have none when it is told so.
type witness struct {
	mu     sync.Mutex
	asked  map[acl.Caller][]acl.Right
	denied map[acl.Caller]bool
}

var (
	admin     = acl.Token("admin")
	reader    = acl.Token("reader") // may read everything
	dnsClient = acl.Token("dns")
)

// rights implements Config.Rights.
func (w *witness) rights(c acl.Caller) acl.Rights { return testimony{w, c} }

type testimony struct {
	*witness
	caller acl.Caller
}

// Allows implements acl.Rights.
func (t testimony) Allows(r acl.Right) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asked[t.caller] = append(t.asked[t.caller], r)
	_, isToken := t.caller.Secret()
	return t.caller == admin || t.caller == reader && r.Access == acl.Read || r == acl.Anyone || (!isToken || t.caller == dnsClient) && !t.denied[t.caller]
}

// take returns what a caller was asked for since the last time.
func (w *witness) take(c acl.Caller) []acl.Right {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.asked, c)
	return w.asked[c]
}

// judge fails the test when an entrance did not ask. One that is open to every caller says
// so by asking for acl.Anyone alone.
func (w *witness) judge(t *testing.T, entrance string, c acl.Caller, open bool) (asked []acl.Right) {
	t.Helper()
	asked = w.take(c)
	closed := slices.ContainsFunc(asked, func(r acl.Right) bool { return r != acl.Anyone })
	switch {
	case len(asked) == 0:
		t.Errorf("%s never asks what its caller may do", entrance)
	case !closed && !open:
		t.Errorf("%s is open to everybody", entrance)
	case closed && open:
		t.Errorf("%s asks for %v and is listed as open", entrance, asked)
	}
	return asked
}

// openRoutes are the routes that need no right, as in Consul.
var openRoutes = []string{
	"GET /v1/status/leader", "GET /v1/status/peers", "GET /v1/agent/version", "GET /v1/catalog/datacenters",
	"GET /v1/agent/connect/ca/roots", "GET /v1/connect/ca/roots", "GET /v1/coordinate/datacenters",
	"PUT /v1/acl/bootstrap", "GET /v1/acl/replication", "GET /v1/acl/token/self", "POST /v1/internal/acl/authorize",
	"POST /v1/acl/login", "POST /v1/acl/logout",
	"POST /v1/acl/oidc/auth-url", "POST /v1/acl/oidc/callback", "GET /v1/internal/ui/oidc-auth-methods",
	"GET /v1/internal/ui/logout/", "PUT /v1/internal/ui/logout/",
	"GET /v1/openapi.json", "GET /", "HEAD /", "GET /robots.txt",
}

// openMethods are the methods of port 8300 that need no right. Those about raft are for
// servers, who show a certificate where there is TLS.
var openMethods = []string{
	"Peering.ExchangeSecret", // the secret of a peering token is the proof
	"Status.Leader", "Status.Peers", "Status.Ping", "Status.RaftStats", "Peer.Remove", "Peer.AliveMembers",
	"Catalog.ListDatacenters", "Coordinate.ListDatacenters", "ConnectCA.Roots",
	// The secret of a token is proof enough to read it, and what it links to.
	"ACL.TokenRead", "ACL.PolicyResolve", "ACL.RoleResolve", "ACL.Authorize", "ACL.BootstrapTokens", "ACL.ReplicationStatus",
	"ACL.Login", "ACL.Logout", "ACL.OIDCAuthURL", "ACL.OIDCCallback", "ACL.OIDCMethods", "ACL.WebLogout", "ACL.WebLogoutRead",
	wire.AutoConfigMethod, // a JWT is the proof
}

// farm starts an agent whose catalog has something for every read. change may change its configuration.
func farm(t *testing.T, change ...func(*Config)) (*site, *witness, map[string]string) {
	s := newSite(t)
	w := &witness{asked: map[acl.Caller][]acl.Right{}, denied: map[acl.Caller]bool{}}
	s.cfg.Rights, s.cfg.HTTP.EnableDebug = w.rights, true
	s.cfg.Connect.Enabled, s.cfg.Peering, s.cfg.ACL.Enabled = true, true, true
	s.cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForDNS: "dns"}
	s.cfg.Settings.TLS.AutoEncrypt.Allow = true
	for _, c := range change {
		c(&s.cfg)
	}
	s.start()
	s.await("the agent to know itself", func() bool { return knows(s.at("dns")) == nil })
	s.await("the leader to check the agent", func() bool {
		_, body := s.ask(t, http.MethodGet, "/v1/health/node/site", "", "admin")
		return strings.Contains(body, wire.SerfCheckID)
	})
	ids := map[string]string{}
	for _, put := range []struct{ path, body, id string }{
		{path: "agent/service/register", body: `{"Name": "web", "Port": 80, "Address": "10.0.0.9", "Check": {"CheckID": "c", "TTL": "1h", "Status": "passing"}}`},
		{path: "agent/check/register", body: `{"Name": "n", "TTL": "1h", "Status": "passing"}`},
		{path: "catalog/register", body: `{"Node": "other", "Address": "10.0.0.8", "Service": {"Kind": "connect-proxy", "ID": "p", "Service": "p", "Port": 1, "Proxy": {"DestinationServiceName": "web"}}}`},
		{path: "catalog/register", body: `{"Node": "other", "Address": "10.0.0.8", "Service": {"Kind": "ingress-gateway", "ID": "gate", "Service": "gate", "Port": 1}}`},
		{path: "catalog/register", body: `{"Node": "other", "Address": "10.0.0.8", "Service": {"Kind": "mesh-gateway", "ID": "mgw", "Service": "mgw", "Port": 2}}`},
		{path: "kv/k", body: hiddenValue},
		{path: "config", body: `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "a", "Action": "allow"}]}`},
		{path: "config", body: `{"Kind": "ingress-gateway", "Name": "gate", "Listeners": [{"Port": 1, "Protocol": "tcp", "Services": [{"Name": "web"}]}]}`},
		{path: "config", body: `{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "web", "Consumers": [{"Peer": "x"}]}]}`},
		{path: "peering/token", body: `{"PeerName": "x", "ServerExternalAddresses": ["127.0.0.1:1"]}`},
		{path: "event/fire/e"},
		{path: "catalog/register", body: `{"Node": "other", "Address": "10.0.0.8", "Check": {"CheckID": "disk", "Status": "passing"}}`},
		{path: "catalog/register", body: `{"Node": "other", "Address": "10.0.0.8", "Check": {"CheckID": "disk", "Status": "warning"}}`},
		{path: "session/create", id: "session"},
		{path: "query", body: `{"Name": "q", "Service": {"Service": "web"}}`, id: "query"},
		{path: "connect/intentions", body: `{"SourceName": "b", "DestinationName": "web", "Action": "allow"}`, id: "intention"},
	} {
		method := http.MethodPut
		if put.id == "query" || put.id == "intention" || put.path == "peering/token" {
			method = http.MethodPost
		}
		status, body := s.ask(t, method, "/v1/"+put.path, put.body, "admin")
		if status != http.StatusOK {
			t.Fatalf("%s: %d %s", put.path, status, body)
		}
		if _, id, ok := strings.Cut(body, `"ID":"`); ok && put.id != "" {
			ids[put.id], _, _ = strings.Cut(id, `"`)
		}
	}
	s.await("the leader to report the mesh gateway", func() bool {
		_, body := s.ask(t, http.MethodGet, "/v1/internal/federation-states", "", "admin")
		return strings.Contains(body, "mgw")
	})
	if status, body := s.ask(t, http.MethodPut, "/v1/kv/locked?acquire="+ids["session"], "", "admin"); status != http.StatusOK || body != "true" {
		t.Fatalf("locking a key: %d %s", status, body)
	}
	_, roots := s.ask(t, http.MethodGet, "/v1/connect/ca/roots", "", "admin")
	_, domain, _ := strings.Cut(roots, `"TrustDomain":"`)
	ids["trust domain"], _, _ = strings.Cut(domain, `"`)
	const coord = `{"Node": "site", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5, "Height": 0.01}}`
	s.await("a coordinate", func() bool {
		s.ask(t, http.MethodPut, "/v1/coordinate/update", coord, "admin")
		_, body := s.ask(t, http.MethodGet, "/v1/coordinate/nodes", "", "admin")
		return strings.Contains(body, "site")
	})
	return s, w, ids
}

// ask makes a request with a token. An answer that goes on for ever is not read.
func (s *site) ask(t *testing.T, method, path, body, token string) (status int, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.at("http")+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Consul-Token", token)
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	resp, err := c.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	all, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode, string(all)
}

func TestEveryRouteAsksForRights(t *testing.T) {
	s, w, ids := farm(t)
	defer s.stop()
	requests := routeRequests(ids)
	routes, rights := httpactor.Routes(), map[string]string{}
	for _, route := range routes {
		first, ok := requests[route]
		if !ok {
			t.Errorf("%s has no request in routeRequests: add one, so that it is known to ask for rights", route)
			continue
		}
		delete(requests, route)
		var needed []string
		for _, r := range append([]routeRequest{first}, first.or...) {
			if n := needs(w.rightsFor(t, s, route, r)); !slices.Contains(needed, n) {
				needed = append(needed, n)
			}
		}
		rights[route] = listOf(needed, "or")
	}
	for route := range requests {
		t.Errorf("there is no route %s", route)
	}
	checkAPIDoc(t, rights, routes)
}

// rightsFor makes a request with a token that has no rights, and if it needs more than one, with a token that
// may read. It returns the rights that were asked for, and whether the request was refused.
func (w *witness) rightsFor(t *testing.T, s *site, route string, r routeRequest) (asked []acl.Right, refused bool) {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	isRefused := func(status int, text string) bool {
		return status == http.StatusForbidden || strings.Contains(text, wire.ErrPermissionDenied.Error())
	}
	token := "token for " + route + r.rest + r.body
	status, text := s.ask(t, method, path+r.rest, r.body, token)
	if strings.Contains(text, hiddenValue) {
		t.Errorf("%s shows a caller without rights %s", route, text)
	}
	asked, refused = w.judge(t, route, acl.Token(token), slices.Contains(openRoutes, route)), isRefused(status, text)
	if refused && (method == http.MethodGet || asked[len(asked)-1].Access != acl.Read) {
		return asked, true
	}
	status, text = s.ask(t, method, path+r.rest, r.body, "reader")
	if further := w.take(reader); !refused || isRefused(status, text) {
		return further, isRefused(status, text)
	}
	return asked, true
}

// routeRequest is what follows the path of a route, and the body.
type routeRequest struct {
	rest, body string
	or         []routeRequest // requests of the route that need other rights
}

// routeRequests has a request for each route that would be answered, if it were allowed.
func routeRequests(ids map[string]string) map[string]routeRequest {
	ttl := `{"Name": "x", "TTL": "1h"}`
	return map[string]routeRequest{
		"GET /v1/openapi.json":                {},
		"GET /v1/status/leader":               {},
		"GET /v1/status/peers":                {},
		"GET /v1/agent/self":                  {},
		"GET /v1/agent/host":                  {},
		"GET /v1/agent/version":               {},
		"GET /v1/agent/actors":                {},
		"GET /v1/agent/actors/trace":          {},
		"PUT /v1/agent/actors/restart/":       {rest: "host"},
		"GET /v1/agent/members":               {},
		"PUT /v1/agent/join/":                 {rest: "127.0.0.1"},
		"PUT /v1/agent/leave":                 {},
		"PUT /v1/agent/force-leave/":          {rest: "site"},
		"PUT /v1/agent/reload":                {},
		"GET /v1/agent/monitor":               {},
		"GET /v1/agent/metrics":               {},
		"GET /v1/agent/connect/ca/leaves":     {},
		"GET /v1/agent/dns/explain":           {rest: "?name=web.service.consul"},
		"GET /v1/agent/proxies":               {},
		"GET /v1/agent/metrics/stream":        {},
		"GET /v1/agent/services":              {},
		"GET /v1/agent/service/":              {rest: "web"},
		"PUT /v1/agent/service/register":      {body: `{"Name": "web"}`},
		"PUT /v1/agent/service/update/":       {rest: "web", body: `{"AddTags": ["a"]}`},
		"PUT /v1/agent/service/deregister/":   {rest: "web"},
		"PUT /v1/agent/service/maintenance/":  {rest: "web?enable=true"},
		"PUT /v1/agent/maintenance":           {rest: "?enable=true"},
		"GET /v1/agent/checks":                {},
		"PUT /v1/agent/check/register":        {body: ttl, or: []routeRequest{{body: `{"Name": "x", "TTL": "1h", "ServiceID": "web"}`}}},
		"PUT /v1/agent/check/deregister/":     {rest: "n", or: []routeRequest{{rest: "c"}}},
		"PUT /v1/agent/check/pass/":           {rest: "n", or: []routeRequest{{rest: "c"}}},
		"PUT /v1/agent/check/warn/":           {rest: "n", or: []routeRequest{{rest: "c"}}},
		"PUT /v1/agent/check/fail/":           {rest: "n", or: []routeRequest{{rest: "c"}}},
		"PUT /v1/agent/check/update/":         {rest: "n", body: `{"Status": "passing"}`, or: []routeRequest{{rest: "c", body: `{"Status": "passing"}`}}},
		"GET /v1/agent/health/node":           {},
		"GET /v1/agent/health/service/id/":    {rest: "web"},
		"GET /v1/agent/health/service/name/":  {rest: "web"},
		"PUT /v1/agent/token/":                {rest: "default", body: `{}`},
		"GET /v1/agent/connect/ca/roots":      {},
		"GET /v1/agent/connect/ca/leaf/":      {rest: "web"},
		"POST /v1/agent/connect/authorize":    {body: `{"Target": "web", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/a"}`},
		"GET /v1/connect/intentions":          {},
		"POST /v1/connect/intentions":         {body: `{"SourceName": "c", "DestinationName": "web", "Action": "allow"}`},
		"GET /v1/connect/intentions/match":    {rest: "?by=destination&name=web"},
		"GET /v1/connect/intentions/check":    {rest: "?source=a&destination=web"},
		"GET /v1/connect/intentions/exact":    {rest: "?source=a&destination=web"},
		"PUT /v1/connect/intentions/exact":    {rest: "?source=a&destination=web", body: `{"Action": "deny"}`},
		"DELETE /v1/connect/intentions/exact": {rest: "?source=a&destination=web"},
		"GET /v1/connect/intentions/":         {rest: ids["intention"]},
		"PUT /v1/connect/intentions/":         {rest: ids["intention"], body: `{"SourceName": "b", "DestinationName": "web", "Action": "deny"}`},
		"DELETE /v1/connect/intentions/":      {rest: ids["intention"]},
		"GET /v1/connect/ca/roots":            {},
		"GET /v1/connect/traffic":             {},
		"PUT /v1/connect/ca/rotate":           {},
		"GET /v1/connect/ca/status":           {},
		"GET /v1/connect/ca/configuration":    {},
		"PUT /v1/connect/ca/configuration":    {body: `{"Provider": "consul", "Config": {}}`},
		"PUT /v1/catalog/register":            {body: `{"Node": "n", "Address": "10.0.0.1"}`, or: []routeRequest{{body: `{"Node": "site", "SkipNodeUpdate": true, "Service": {"Service": "web"}}`}}},
		"PUT /v1/catalog/deregister":          {body: `{"Node": "site"}`, or: []routeRequest{{body: `{"Node": "site", "ServiceID": "web"}`}}},
		"GET /v1/catalog/datacenters":         {},
		"GET /v1/catalog/nodes":               {},
		"GET /v1/catalog/services":            {},
		"GET /v1/catalog/service/":            {rest: "web"},
		"GET /v1/catalog/connect/":            {rest: "web"},
		"GET /v1/catalog/gateway-services/":   {rest: "gate"},
		"GET /v1/catalog/node/":               {rest: "site"},
		"GET /v1/catalog/node-services/":      {rest: "site"},
		"GET /v1/health/node/":                {rest: "site"},
		"GET /v1/health/checks/":              {rest: "web"},
		"GET /v1/health/service/":             {rest: "web"},
		"GET /v1/health/connect/":             {rest: "web"},
		"GET /v1/health/ingress/":             {rest: "web"},
		"GET /v1/health/changes":              {},
		"GET /v1/health/history":              {rest: "?service=web"},
		"GET /v1/health/stream":               {rest: "?once"},
		"GET /v1/kv-history":                  {rest: "?key=k", or: []routeRequest{{rest: "?key=k&values"}}},
		"GET /v1/internal/ui/search":          {rest: "?text=e"},
		"PUT /v1/catalog/maintenance/":        {rest: "site?enable=true", or: []routeRequest{{rest: "site?enable=true&service=web"}}},
		"GET /v1/health/state/":               {rest: "any"},
		"GET /v1/kv/":                         {rest: "k"},
		"PUT /v1/kv/":                         {rest: "k", body: "x"},
		"DELETE /v1/kv/":                      {rest: "k"},
		"PUT /v1/txn": {body: `[{"Service": {"Verb": "set", "Node": "site", "Service": {"ID": "web", "Service": "web"}}}]`, or: []routeRequest{
			{body: `[{"Node": {"Verb": "set", "Node": {"Node": "n", "Address": "10.0.0.1"}}}]`},
			{body: `[{"KV": {"Verb": "set", "Key": "k", "Value": ""}}]`},
			{body: `[{"KV": {"Verb": "get", "Key": "k"}}]`},
		}},
		"PUT /v1/acl/bootstrap":                  {},
		"GET /v1/acl/replication":                {},
		"GET /v1/acl/policies":                   {},
		"PUT /v1/acl/policy":                     {body: `{"Name": "p"}`},
		"GET /v1/acl/policy/name/":               {rest: "p"},
		"GET /v1/acl/policy/":                    {rest: "x"},
		"PUT /v1/acl/policy/":                    {rest: "x", body: `{"Name": "p"}`},
		"DELETE /v1/acl/policy/":                 {rest: "x"},
		"GET /v1/acl/roles":                      {},
		"PUT /v1/acl/role":                       {body: `{"Name": "r"}`},
		"GET /v1/acl/role/name/":                 {rest: "r"},
		"GET /v1/acl/role/":                      {rest: "x"},
		"PUT /v1/acl/role/":                      {rest: "x", body: `{"Name": "r"}`},
		"DELETE /v1/acl/role/":                   {rest: "x"},
		"GET /v1/acl/tokens":                     {},
		"PUT /v1/acl/token":                      {body: `{}`},
		"GET /v1/acl/token/self":                 {},
		"GET /v1/acl/explain":                    {rest: "?accessor=x&resource=key&access=read&name=k"},
		"GET /v1/acl/token/":                     {rest: "x"},
		"PUT /v1/acl/token/":                     {rest: "x", body: `{}`},
		"DELETE /v1/acl/token/":                  {rest: "x"},
		"GET /v1/acl/auth-methods":               {},
		"PUT /v1/acl/auth-method":                {body: `{"Name": "m"}`},
		"GET /v1/acl/auth-method/":               {rest: "m"},
		"PUT /v1/acl/auth-method/":               {rest: "m", body: `{}`},
		"DELETE /v1/acl/auth-method/":            {rest: "m"},
		"GET /v1/acl/binding-rules":              {},
		"PUT /v1/acl/binding-rule":               {body: `{}`},
		"GET /v1/acl/binding-rule/":              {rest: "x"},
		"PUT /v1/acl/binding-rule/":              {rest: "x", body: `{}`},
		"DELETE /v1/acl/binding-rule/":           {rest: "x"},
		"POST /v1/acl/login":                     {body: `{"AuthMethod": "m"}`},
		"POST /v1/acl/oidc/auth-url":             {body: `{"AuthMethod": "m"}`},
		"POST /v1/acl/oidc/callback":             {body: `{"AuthMethod": "m"}`},
		"GET /v1/internal/ui/oidc-auth-methods":  {},
		"GET /v1/internal/ui/logout/":            {rest: "0123456789abcdef"},
		"PUT /v1/internal/ui/logout/":            {rest: "0123456789abcdef"},
		"POST /v1/acl/logout":                    {},
		"GET /v1/acl/templated-policies":         {},
		"GET /v1/acl/templated-policy/name/":     {rest: "builtin/dns"},
		"POST /v1/acl/templated-policy/preview/": {rest: "builtin/dns", body: `{}`},
		"POST /v1/internal/acl/authorize":        {body: `[]`},
		"PUT /v1/config": {body: `{"Kind": "proxy-defaults", "Name": "global"}`, or: []routeRequest{
			{body: `{"Kind": "service-defaults", "Name": "web"}`},
			{body: `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "a", "Action": "allow"}]}`},
			{body: `{"Kind": "ingress-gateway", "Name": "gate", "Listeners": [{"Port": 1, "Protocol": "tcp", "Services": [{"Name": "web"}]}]}`},
		}},
		"GET /v1/config/":                             {rest: "ingress-gateway/gate", or: []routeRequest{{rest: "service-defaults/web"}, {rest: "service-intentions/web"}}},
		"DELETE /v1/config/":                          {rest: "proxy-defaults/global", or: []routeRequest{{rest: "service-defaults/web"}, {rest: "service-intentions/web"}, {rest: "ingress-gateway/gate"}}},
		"PUT /v1/session/create":                      {},
		"PUT /v1/session/destroy/":                    {rest: ids["session"]},
		"PUT /v1/session/renew/":                      {rest: ids["session"]},
		"GET /v1/session/info/":                       {rest: ids["session"]},
		"GET /v1/session/node/":                       {rest: "site"},
		"GET /v1/session/list":                        {},
		"GET /v1/session/locks":                       {},
		"GET /v1/query":                               {},
		"POST /v1/query":                              {body: `{"Name": "r", "Service": {"Service": "web"}}`},
		"GET /v1/query/":                              {rest: ids["query"]},
		"PUT /v1/query/":                              {rest: ids["query"], body: `{"Name": "q", "Service": {"Service": "web"}}`},
		"DELETE /v1/query/":                           {rest: ids["query"]},
		"PUT /v1/event/fire/":                         {rest: "e"},
		"GET /v1/event/list":                          {},
		"GET /v1/coordinate/datacenters":              {},
		"GET /v1/coordinate/nodes":                    {},
		"GET /v1/coordinate/node/":                    {rest: "site"},
		"PUT /v1/coordinate/update":                   {body: `{"Node": "site", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5, "Height": 0.01}}`},
		"GET /v1/operator/raft/configuration":         {},
		"DELETE /v1/operator/raft/peer":               {rest: "?id=x"},
		"POST /v1/operator/raft/transfer-leader":      {},
		"GET /v1/operator/raft/recovery":              {},
		"PUT /v1/operator/raft/recovery":              {},
		"GET /v1/operator/autopilot/configuration":    {},
		"PUT /v1/operator/autopilot/configuration":    {body: `{}`},
		"GET /v1/operator/autopilot/health":           {},
		"GET /v1/operator/autopilot/state":            {},
		"GET /v1/operator/keyring":                    {},
		"POST /v1/operator/keyring":                   {body: `{"Key": "x"}`},
		"PUT /v1/operator/keyring":                    {body: `{"Key": "x"}`},
		"DELETE /v1/operator/keyring":                 {body: `{"Key": "x"}`},
		"GET /v1/join-tokens":                         {},
		"PUT /v1/join-tokens":                         {},
		"DELETE /v1/join-token/":                      {rest: "aaaaaaaaaaaa"},
		"GET /v1/operator/credentials":                {},
		"PUT /v1/operator/credentials/rotate":         {body: `{"CA": true}`},
		"DELETE /v1/operator/credentials/node/":       {rest: "site"},
		"GET /v1/operator/features":                   {},
		"GET /v1/operator/feature/":                   {rest: "localized-dns"},
		"PUT /v1/operator/feature/":                   {rest: "localized-dns", body: `{"Enabled": false}`},
		"GET /v1/operator/status":                     {},
		"GET /v1/operator/top":                        {},
		"GET /v1/operator/usage":                      {},
		"GET /v1/internal/ui/services":                {},
		"GET /v1/internal/ui/nodes":                   {},
		"GET /v1/internal/ui/node/":                   {rest: "site"},
		"GET /v1/internal/ui/catalog-overview":        {},
		"GET /v1/internal/ui/gateway-services-nodes/": {rest: "gate"},
		"GET /v1/internal/ui/gateway-intentions/":     {rest: "gate"},
		"GET /v1/internal/ui/service-topology/":       {rest: "web?kind="},
		"GET /v1/internal/ui/proxy-troubles":          {},
		"GET /v1/internal/ui/mesh":                    {},
		"GET /v1/internal/ui/exported-services":       {rest: "?peer=x"},
		"GET /v1/internal/ui/metrics-proxy/":          {rest: "api/v1/query"},
		"GET /v1/internal/federation-states":          {},
		"GET /v1/internal/federation-state/":          {rest: "dc1"},

		"GET /v1/internal/federation-states/mesh-gateways": {},
		"PUT /v1/internal/service-virtual-ip":              {body: `{"Service": "web", "ManualVIPs": ["1.2.3.4"]}`},
		"GET /v1/peering/":                                 {rest: "x"},
		"DELETE /v1/peering/":                              {rest: "x"},
		"POST /v1/peering/token":                           {body: `{"PeerName": "x", "ServerExternalAddresses": ["127.0.0.1:1"]}`},
		"POST /v1/peering/establish":                       {body: `{"PeerName": "x", "PeeringToken": "e30="}`},
		"GET /v1/discovery-chain/":                         {rest: "web"},
		"POST /v1/discovery-chain/":                        {rest: "web", body: `{}`},
		"GET /v1/peerings":                                 {},
		"GET /v1/imported-services":                        {},
		"GET /v1/exported-services":                        {},
		"GET /v1/snapshot/isolation":                       {},
		"PUT /v1/snapshot/stored":                          {},
		"PUT /v1/snapshot/activate":                        {},
		"GET /v1/snapshot":                                 {},
		"PUT /v1/snapshot":                                 {body: "no archive"},
		"GET /":                                            {},
		"HEAD /":                                           {},
		"GET /robots.txt":                                  {},
		"GET /debug/pprof/":                                {},
		"GET /debug/pprof/cmdline":                         {},
		"GET /debug/pprof/profile":                         {rest: "?seconds=1"},
		"GET /debug/pprof/symbol":                          {},
		"POST /debug/pprof/symbol":                         {},
		"GET /debug/pprof/trace":                           {rest: "?seconds=1"},
	}
}

func TestEveryMethodAsksForRights(t *testing.T) {
	s, w, ids := farm(t)
	defer s.stop()
	pool := client.NewPool(client.Config{Logger: zap.NewNop()})
	defer pool.Close()
	requests := methodRequests(t, ids)
	methods := serverrpc.Methods()
	for i, name := range slices.Sorted(maps.Keys(methods)) {
		args := requests[name]
		delete(requests, name)
		if args == nil {
			args = methods[name]()
		}
		token := fmt.Sprint("token ", i)
		args.SetTokenSecret(token)
		w.take(acl.Token(args.TokenSecret())) // a request without a token field shares the anonymous caller with the agent's first watches
		var reply any
		err := pool.Call(t.Context(), s.at("serverrpc"), name, args, &reply)
		w.judge(t, fmt.Sprintf("%s (%v)", name, err), acl.Token(args.TokenSecret()), slices.Contains(openMethods, name))
		if strings.Contains(fmt.Sprintf("%s", reply), hiddenValue) {
			t.Errorf("%s shows a caller without rights %s", name, reply)
		}
	}
	for name := range requests {
		t.Errorf("there is no method %s", name)
	}
}

// methodRequests has arguments for the methods that refuse empty ones before they come to
// ask for rights, or that find nothing to ask about.
func methodRequests(t *testing.T, ids map[string]string) map[string]wire.Request {
	entry, err := wire.NewConfigEntry("service-defaults", "web")
	if err != nil {
		t.Fatal(err)
	}
	_, csr, err := connectca.Request(ids["trust domain"], "dc1", "web")
	if err != nil {
		t.Fatal(err)
	}
	_, authorityCSR, err := connectca.RequestForIntermediate(&wire.CAConfiguration{ClusterID: strings.TrimSuffix(ids["trust domain"], ".consul")})
	if err != nil {
		t.Fatal(err)
	}
	_, agentCSR, err := connectca.RequestForClient("dc1", "site", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	onNode := func() *wire.NodeSpecificRequest { return &wire.NodeSpecificRequest{Node: "site"} }
	ofService := func() *wire.ServiceSpecificRequest { return &wire.ServiceSpecificRequest{ServiceName: "web"} }
	ofSession := func() *wire.SessionSpecificRequest { return &wire.SessionSpecificRequest{SessionID: ids["session"]} }
	get := wire.TxnOps{{KV: &wire.TxnKVOp{Verb: wire.KVGet, DirEnt: wire.DirEntry{Key: "k"}}}}
	set := wire.TxnOps{{KV: &wire.TxnKVOp{Verb: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}}}
	query := wire.PreparedQuery{Name: "r", Service: wire.ServiceQuery{Service: "web"}}
	return map[string]wire.Request{
		"Catalog.Register":                       &wire.RegisterRequest{Node: "n", Address: "10.0.0.1"},
		"Catalog.ReportCheck":                    &wire.RegisterRequest{Node: "site", Check: &wire.HealthCheck{CheckID: "c", Status: wire.HealthPassing}},
		"Catalog.Deregister":                     &wire.DeregisterRequest{Node: "site"},
		"Catalog.NodeServices":                   onNode(),
		"Catalog.NodeServiceList":                onNode(),
		"Catalog.ServiceNodes":                   ofService(),
		"Catalog.GatewayServices":                &wire.ServiceSpecificRequest{ServiceName: "gate"},
		"FederationState.Apply":                  &wire.FederationStateRequest{Op: wire.FederationStateDelete, State: &wire.FederationState{Datacenter: "dc9"}},
		"Internal.ServiceTopology":               ofService(),
		"Internal.ExportedServicesForPeer":       &wire.ServiceDumpRequest{PeerName: "x"},
		"Internal.GatewayIntentions":             &wire.IntentionQueryRequest{Match: &wire.IntentionMatch{Entries: []wire.IntentionMatchEntry{{Name: "gate"}}}},
		"Catalog.VirtualIPForService":            ofService(),
		"Catalog.Proxy":                          &wire.ProxyRequest{Node: "site", ServiceID: "web"},
		"Internal.IntentionUpstreams":            ofService(),
		"Internal.IntentionUpstreamsDestination": ofService(),
		"Health.History":                         ofService(),
		"Internal.Search":                        &wire.SearchRequest{Text: "k"},
		"KVS.Changes":                            &wire.KeyChangesRequest{Prefix: "k"},
		"KVS.History":                            &wire.KeyHistoryRequest{Key: "k", Values: true},
		"Health.NodeChecks":                      onNode(),
		"Health.ServiceChecks":                   ofService(),
		"Health.ServiceNodes":                    ofService(),
		"Health.ServiceDigests":                  &wire.ServiceDigestsRequest{Reads: []wire.ServiceSelection{{Service: "web"}}},
		"Health.ChecksInState":                   &wire.ChecksInStateRequest{State: "any"},
		"Internal.NodeInfo":                      onNode(),
		"Internal.ServiceGateways":               &wire.ServiceSpecificRequest{ServiceName: "web", ServiceKind: wire.ServiceKindTerminatingGateway},
		"Internal.GatewayServiceDump":            &wire.ServiceSpecificRequest{ServiceName: "gate"},
		"ACL.Explain":                            &wire.ACLExplainRequest{Resource: "key", Access: "read", Name: "k"},
		"KVS.Get":                                &wire.KeyRequest{Key: "k"},
		"KVS.List":                               &wire.KeyRequest{Key: "k"},
		"KVS.ListKeys":                           &wire.KeyListRequest{Prefix: "k"},
		"KVS.Apply":                              &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}},
		"Session.Get":                            ofSession(),
		"Session.Renew":                          ofSession(),
		"Session.NodeSessions":                   onNode(),
		"Session.Apply":                          &wire.SessionRequest{Op: wire.SessionCreate, Session: wire.Session{Node: "site"}},
		"Coordinate.Node":                        onNode(),
		"Coordinate.Update":                      &wire.CoordinateUpdateRequest{Node: "site", Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())},
		"ConfigEntry.Get":                        &wire.ConfigEntryQuery{Kind: wire.IntentionKind, Name: "web"},
		"ConfigEntry.List":                       &wire.ConfigEntryQuery{Kind: wire.IntentionKind},
		"ConfigEntry.ListAll":                    &wire.ConfigEntryListAllRequest{Kinds: configentry.ReplicatedKinds},
		"ConfigEntry.Apply":                      &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry},
		"ConfigEntry.Delete":                     &wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: entry},
		"ConfigEntry.ResolveServiceConfig":       &wire.ServiceConfigRequest{Name: "web"},
		"Intention.Apply":                        &wire.IntentionRequest{Op: wire.IntentionUpsert, Intention: &wire.Intention{SourceName: "c", DestinationName: "web", Action: "deny"}},
		"Intention.ApplyByName":                  &wire.IntentionRequest{Op: wire.IntentionUpsert, Intention: &wire.Intention{SourceName: "c", DestinationName: "web", Action: "deny"}},
		"Intention.ApplyCAS":                     &wire.IntentionRequest{Op: wire.IntentionUpsert, Intention: &wire.Intention{SourceName: "c", DestinationName: "web", Action: "deny"}},
		"Intention.Get":                          &wire.IntentionQueryRequest{Exact: &wire.IntentionPair{SourceName: "a", DestinationName: "web"}},
		"Intention.Match":                        &wire.IntentionQueryRequest{Match: &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: "web"}}}},
		"Intention.Check":                        &wire.IntentionQueryRequest{Check: &wire.IntentionPair{SourceName: "a", DestinationName: "web"}},
		"AutoEncrypt.Sign":                       &wire.AutoEncryptRequest{Datacenter: "dc1", CSR: agentCSR},
		"ConnectCA.Sign":                         &wire.CASignRequest{Datacenter: "dc1", CSR: csr},
		"ConnectCA.SignIntermediate":             &wire.CASignRequest{Datacenter: "dc1", CSR: authorityCSR},
		"ConnectCA.Rotate":                       &wire.CARequest{},
		"ConnectCA.ConfigurationSet":             &wire.CARequest{Config: &wire.CAConfiguration{Provider: connectca.Provider}},
		"Internal.EventFire":                     &wire.EventFireRequest{Name: "e"},
		"Internal.KeyringOperation":              &wire.KeyringRequest{Operation: string(messages.ListKeys)},
		"PreparedQuery.Get":                      &wire.PreparedQuerySpecificRequest{QueryID: ids["query"]},
		"PreparedQuery.Apply":                    &wire.PreparedQueryRequest{Op: wire.PreparedQueryCreate, Query: &query},
		"PreparedQuery.Execute":                  &wire.PreparedQueryExecuteRequest{QueryIDOrName: "q"},
		"PreparedQuery.Explain":                  &wire.PreparedQueryExecuteRequest{QueryIDOrName: "q"},
		"PreparedQuery.ExecuteRemote":            &wire.PreparedQueryExecuteRemoteRequest{Query: query},
		"Txn.Read":                               &wire.TxnReadRequest{Ops: get},
		"Txn.Apply":                              &wire.TxnRequest{Ops: set},
		"Operator.RaftRemovePeerByID":            &wire.RaftRemovePeerRequest{ID: "x"},
	}
}

// TestDNSAsksForRights: the clients of DNS have the rights of the token for them. What they may
// not read does not exist for them.
func TestDNSAsksForRights(t *testing.T) {
	s, w, _ := farm(t)
	defer s.stop()
	caller := dnsClient
	reverse, err := dns.ReverseAddr("10.0.0.9")
	if err != nil {
		t.Fatal(err)
	}
	host, err := dns.ReverseAddr(s.addr["lan"].Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	questions := map[string]uint16{
		"site.node.consul.": dns.TypeA, "web.service.consul.": dns.TypeSRV, "web.connect.consul.": dns.TypeA,
		"q.query.consul.": dns.TypeA, reverse: dns.TypePTR, host: dns.TypePTR, "site.node.dc1.consul.": dns.TypeTXT, "consul.": dns.TypeNS,
	}
	answers := func(name string, qtype uint16) int {
		t.Helper()
		m, _, err := (&dns.Client{Timeout: patience}).Exchange(new(dns.Msg).SetQuestion(name, qtype), s.at("dns"))
		if err != nil {
			t.Fatal(err)
		}
		return len(m.Answer)
	}
	for name, qtype := range questions {
		if qtype != dns.TypeTXT && answers(name, qtype) == 0 {
			t.Errorf("%s is not found with all rights", name)
		}
	}
	w.mu.Lock()
	w.denied[caller] = true
	w.mu.Unlock()
	s.tell("dns", &crash{"it forgets its answers"})
	s.await("dns to be back", func() bool {
		conn, err := net.Dial("tcp", s.at("dns"))
		if err == nil {
			conn.Close()
		}
		info := s.actors()["dns"]
		return err == nil && info.Restarts == 1 && info.State == messages.ActorRunning
	})
	for name, qtype := range questions {
		w.take(caller)
		if n := answers(name, qtype); n > 0 {
			t.Errorf("%s has %d answers without any right", name, n)
		}
		w.judge(t, name, caller, false)
	}
}
