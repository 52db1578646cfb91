package parity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	caseHeader  = "x-case"   // selects a case's routes, and its behaviour in the service
	probePath   = "/probe/"  // followed by a subset; the response shows the version of the routes
	privatePath = "/private" // requires a JWT
)

// service is one service in one of the two meshes. It runs one case at a time.
type service struct {
	*monitor
	t            *testing.T
	agent        *agenttest.Agent
	protocol     string
	port         int         // of the caller's upstream listener
	ejectingPort int         // the same for the second caller, which calls only the service "http"
	signer       jose.Signer // for JWTs
	version      int         // of the configuration
	current      *exchange   // guarded by the monitor
}

// startMesh starts an agent, a caller's proxy and a service for each protocol, all with proxies of one data plane.
func startMesh(t *testing.T, plane string) map[string]*service {
	agent := agenttest.StartServer(t, agenttest.Options{GRPC: true})
	proxies := meshtest.Proxies{Agent: agent}
	services, signer := map[string]*service{}, addJWTProvider(t, agent)
	var upstreams []api.Upstream
	for _, protocol := range protocols {
		s := &service{monitor: newMonitor(), t: t, agent: agent, protocol: protocol, port: agenttest.FreePort(t), signer: signer}
		s.start(proxies, plane)
		services[protocol] = s
		upstreams = append(upstreams, api.Upstream{
			DestinationName: protocol, LocalBindPort: s.port,
			Config: map[string]any{"passive_health_check": map[string]any{"max_failures": 1 << 30}}, // an ejection would affect later cases
		})
	}
	proxies.Register(t, "caller", api.AgentServiceConnectProxyConfig{Upstreams: upstreams})
	proxies.Start(t, plane, "-proxy-id", "caller")
	services["http"].ejectingPort = agenttest.FreePort(t)
	proxies.Register(t, "ejecting", api.AgentServiceConnectProxyConfig{DestinationServiceName: "caller", Upstreams: []api.Upstream{{
		DestinationName: "http", LocalBindPort: services["http"].ejectingPort,
		Config: map[string]any{"passive_health_check": map[string]any{"max_ejection_percent": 100}},
	}}})
	proxies.Start(t, plane, "-proxy-id", "ejecting")
	return services
}

func addJWTProvider(t *testing.T, agent *agenttest.Agent) jose.Signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	check(t, err)
	agent.WriteConfig(t, &api.JWTProviderConfigEntry{
		Kind: api.JWTProvider, Name: "issuer", Issuer: "issuer",
		JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString(keys)}},
	})
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	check(t, err)
	return signer
}

// token returns a JWT that expired some time ago.
func (s *service) token(ago string) string {
	d, err := time.ParseDuration(ago)
	check(s.t, err)
	token, err := jwt.Signed(s.signer).Claims(jwt.Claims{Issuer: "issuer", Expiry: jwt.NewNumericDate(time.Now().Add(-d))}).Serialize()
	check(s.t, err)
	return token
}

// start starts the service's instances and their proxies.
func (s *service) start(proxies meshtest.Proxies, plane string) {
	s.write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: s.protocol, Protocol: s.protocol})
	s.write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: s.protocol, Sources: []*api.SourceIntention{{
		Name: "caller", Permissions: []*api.IntentionPermission{
			{Action: api.IntentionActionDeny, HTTP: &api.IntentionHTTPPermission{PathPrefix: "/denied"}},
			{
				Action: api.IntentionActionAllow, HTTP: &api.IntentionHTTPPermission{PathExact: privatePath},
				JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "issuer"}}},
			},
		},
	}}})
	w := weights[s.protocol]
	for instance, weight := range map[string]int{subsetA: w[0], subsetB: w[1], subsetDead: w[0]} {
		id := s.protocol + "-" + instance
		local := meshtest.Serve(s.t, func(ln net.Listener) { s.accept(ln, instance) })
		check(s.t, s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
			Kind: api.ServiceKindConnectProxy, ID: id, Name: s.protocol + "-proxy", Address: "127.0.0.1", Port: agenttest.FreePort(s.t),
			Tags: []string{instance}, Weights: &api.AgentWeights{Passing: weight, Warning: 1},
			Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: s.protocol, LocalServicePort: local},
		}))
		if instance != subsetDead {
			proxies.Start(s.t, plane, "-proxy-id", id)
		}
	}
}

func (s *service) accept(ln net.Listener, instance string) {
	handle := func(st stream) {
		var x *exchange
		s.do(func() { x = s.current })
		if x != nil && st.received().head.get(caseHeader) == x.id {
			x.serve(st, instance)
		} else if s.await(agenttest.Patience, st.received().over) {
			st.sendHead(fields{":status: 200", "content-length: 0"}, true)
		}
	}
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		if s.protocol == "http" {
			go newHTTP1(s.monitor, c).serve(handle)
		} else {
			go newHTTP2(s.monitor, c).serve(handle)
		}
	}
}

func (s *service) write(entry api.ConfigEntry) { s.agent.WriteConfig(s.t, entry) }

// configure applies the routes of cases that share their settings, and waits until they are in effect.
func (s *service) configure(cases []*testCase, p pace) {
	tagged := func(tag string) string { return fmt.Sprintf("%q in Service.Tags", tag) }
	s.write(&api.ServiceResolverConfigEntry{
		Kind: api.ServiceResolver, Name: s.protocol, LoadBalancer: cases[0].Settings.Balancer,
		Subsets: map[string]api.ServiceResolverSubset{
			subsetA: {Filter: tagged(subsetA)}, subsetB: {Filter: tagged(subsetB)}, subsetDead: {Filter: tagged(subsetDead)},
			subsetBoth: {Filter: "not " + tagged(subsetDead)}, subsetHalfDead: {Filter: "not " + tagged(subsetB)},
			subsetEmpty: {Filter: tagged("none")}, subsetFailover: {Filter: tagged("none")},
		},
		Failover: map[string]api.ServiceResolverFailover{subsetFailover: {ServiceSubset: subsetB}},
	})
	splits := cases[0].Settings.Splits
	if splits == nil {
		splits = []api.ServiceSplit{{Weight: 100, ServiceSubset: subsetA}}
	}
	s.write(&api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: s.protocol, Splits: splits})

	var routes []api.ServiceRoute
	for _, c := range cases {
		routes = append(routes, routesOf(c, s.version+1, p)...)
	}
	// The router is written last, so a proxy that has these routes also has everything else.
	s.version++
	probed := []string{subsetA, subsetB, subsetBoth, subsetFailover}
	for _, subset := range probed {
		routes = append(routes, api.ServiceRoute{
			Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathExact: probePath + subset}},
			Destination: &api.ServiceRouteDestination{
				ServiceSubset: subset, ResponseHeaders: &api.HTTPHeaderModifiers{Set: map[string]string{"x-version": strconv.Itoa(s.version)}},
			},
		})
	}
	s.write(&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: s.protocol, Routes: routes})
	for _, subset := range probed {
		s.awaitVersion(s.port, subset)
	}
	if s.ejectingPort != 0 {
		s.awaitVersion(s.ejectingPort, subsetA) // cases eject only b
	}
}

// routesOf returns a case's routes, restricted to its requests.
func routesOf(c *testCase, version int, p pace) []api.ServiceRoute {
	routes := append(c.clone().Routes, api.ServiceRoute{
		Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{}}, Destination: &api.ServiceRouteDestination{ServiceSubset: subsetA},
	})
	for i, r := range routes {
		r.Match.HTTP.Header = append(r.Match.HTTP.Header, api.ServiceRouteHTTPMatchHeader{Name: caseHeader, Exact: caseID(c, version)})
		if r.Destination.RequestHeaders == nil {
			r.Destination.RequestHeaders = &api.HTTPHeaderModifiers{}
		}
		if r.Destination.RequestHeaders.Set == nil {
			r.Destination.RequestHeaders.Set = map[string]string{}
		}
		r.Destination.RequestHeaders.Set["x-route"] = strconv.Itoa(i)
		switch c.Timeout {
		case requestTimeout:
			r.Destination.RequestTimeout = p.timeout()
		case idleTimeout:
			r.Destination.IdleTimeout = p.timeout()
		}
	}
	return routes
}

// caseID differs between the runs of a case, so that a late request is not counted in the next run.
func caseID(c *testCase, version int) string { return fmt.Sprint(c.Number, ".", version) }

func (s *service) awaitVersion(port int, subset string) {
	client := &http.Client{Timeout: agenttest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	var last string
	if !realtime.Poll(10*time.Millisecond, agenttest.Patience, func() bool {
		resp, err := client.Get("http://" + meshtest.At(port) + probePath + subset)
		if err != nil {
			last = err.Error()
			return false
		}
		resp.Body.Close()
		last = fmt.Sprint(resp.Status, resp.Header)
		return resp.StatusCode == http.StatusOK && resp.Header.Get("x-version") == strconv.Itoa(s.version)
	}) {
		s.t.Fatalf("subset %s of %s does not respond with version %d of the routes: %s", subset, s.protocol, s.version, last)
	}
}

var check = agenttest.Check
