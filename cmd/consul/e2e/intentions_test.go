package e2e

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var (
	intentionsSeed   = flag.Uint64("intentions-seed", 1, "the random seed of TestIntentionsAgree; 0: a new one")
	intentionsRounds = flag.Int("intentions-rounds", 0, "the configurations of TestIntentionsAgree for each default policy; 0: 12 with -envoy, else 4")
	intentionsCases  = flag.Int("intentions-cases", 250, "the requests of TestIntentionsAgree for each configuration")
	repeatHeaders    = flag.Bool("intentions-repeat-headers", true, "let TestIntentionsAgree send repeated and non-ASCII headers, which need a patched Envoy")
)

const (
	commandSamples      = 12 // the cases of a round that also run `consul intention check`
	shownFailures       = 12 // the disagreements that are printed in full
	parallelCalls       = 4
	minCasesForCoverage = 1500 // a smaller run may miss a feature by chance
)

// TestIntentionsAgree generates intentions and requests. The built-in proxy, Envoy (with -envoy), the check endpoint and
// `consul intention check` must decide each request as the reference model does.
func TestIntentionsAgree(t *testing.T) {
	t.Parallel()
	seed, rounds := *intentionsSeed, *intentionsRounds
	if seed == 0 {
		seed = rand.Uint64()
	}
	if rounds == 0 {
		rounds = map[bool]int{false: 4, true: 12}[*agenttest.Envoy != ""]
	}
	peers := map[string]*intentionCluster{}
	for _, name := range intentionPeers {
		peers[name] = startIntentionCluster(t)
	}
	report := &intentionReport{t: t, seed: seed, outcomes: map[string]map[bool]int{}, disagreements: map[string]int{}}
	for i, policy := range []string{"deny", "allow"} {
		t.Run("default "+policy, func(t *testing.T) {
			m := startIntentionMesh(t, policy, peers)
			for round := range rounds {
				g := newIntentionGenerator(seed, 2*round+i)
				report.round, report.config = round, g.config(policy == "allow", round)
				m.apply(report.config, round)
				cases := make([]*intentionCase, *intentionsCases)
				for n := range cases {
					cases[n] = g.request(dataPlanes())
				}
				m.compareProxies(cases, report)
				m.compareChecks(cases, report)
			}
		})
	}
	report.finish()
}

// apply writes a configuration, and waits until every proxy enforces it. Two markers alternate from round to round: which of two probe
// services is allowed, and the highest TLS version in the mesh entry.
func (m *intentionMesh) apply(config *intentionConfig, round int) {
	probes, version := []string{"probe-even", "probe-odd"}, uint16(tls.VersionTLS13)
	if round%2 == 1 {
		probes, version = []string{"probe-odd", "probe-even"}, tls.VersionTLS12
	}
	settings := &api.MeshConfigEntry{
		TLS:  &api.MeshTLSConfig{Incoming: &api.MeshDirectionalTLSConfig{TLSMaxVersion: map[uint16]string{tls.VersionTLS12: "TLSv1_2", tls.VersionTLS13: "TLSv1_3"}[version]}},
		HTTP: &api.MeshHTTPConfig{SanitizeXForwardedClientCert: config.SanitizeXFCC},
	}
	if config.Normalization != (api.RequestNormalizationMeshConfig{}) {
		settings.HTTP.Incoming = &api.MeshDirectionalHTTPConfig{RequestNormalization: &config.Normalization}
	}
	m.write(settings)
	m.write(config.Entries["*"]) // first, so that a proxy that has the marker also has this entry
	for _, plane := range dataPlanes() {
		for _, d := range destinationsOf(plane) {
			entry := *config.Entries[d.name]
			entry.Name, entry.Sources = d.on(plane), slices.Clone(entry.Sources)
			for _, peer := range append([]string{""}, d.peers...) {
				entry.Sources = append(entry.Sources,
					&api.SourceIntention{Peer: peer, Name: probes[0], Action: api.IntentionActionAllow},
					&api.SourceIntention{Peer: peer, Name: probes[1], Action: api.IntentionActionDeny})
			}
			m.write(&entry)
		}
	}
	for _, plane := range dataPlanes() {
		for _, d := range destinationsOf(plane) {
			m.awaitMarkers(plane, d, probes, version)
		}
	}
	m.agent.Await("let the Envoys drain", m.drained)
}

// awaitMarkers waits until a destination allows the first probe and denies the second, and is reachable on each route.
func (m *intentionMesh) awaitMarkers(plane string, d *meshDestination, probes []string, version uint16) {
	probe := func(from meshService, route, gateway string, want func(meshReply) bool) {
		c := &intentionCase{from: meshCaller{meshService: from}, to: d, route: route, gateway: gateway, method: "GET", host: "mesh", path: "/", token: jwtSamples[0]}
		// The deadline is shorter than Await's timeout, so that the failure message names the case.
		call, deadline := m.prepare(c, plane), time.Now().Add(agenttest.Patience*9/10)
		m.agent.Await("configure the proxies", func() bool {
			got := call.send()
			if !want(got) && c.regular() && time.Now().After(deadline) {
				m.t.Fatalf("the configuration is not in effect on %s: %s: %+v", plane, c, got)
			}
			return want(got) || !c.regular()
		})
	}
	// The built-in gateways of earlier releases ignore the TLS version.
	hasVersion := func(r meshReply, builtInGateway bool) bool {
		return r.version == version || builtInGateway && *agenttest.Binary != ""
	}
	builtInExit := plane == builtIn && d.proxy == terminatingGateway
	current := func(r meshReply) bool { return r.reached() && hasVersion(r, builtInExit) }
	probe(meshService{"", probes[0]}, directly, "", current)
	probe(meshService{"", probes[1]}, directly, "", func(r meshReply) bool { return !r.reached() })
	for _, gateway := range dataPlanes() {
		probe(meshService{"", probes[0]}, internalName, gateway, current)
		for _, peer := range d.peers {
			probe(meshService{peer, probes[0]}, exportedName, gateway, func(r meshReply) bool { // if it is denied, the cases report that
				return r.decisive() && hasVersion(r, gateway == builtIn)
			})
		}
	}
}

// compareProxies sends each case to each data plane.
func (m *intentionMesh) compareProxies(cases []*intentionCase, report *intentionReport) {
	type trial struct {
		c     *intentionCase
		plane string
		want  modelVerdict
		call  meshCall
		got   meshReply
	}
	var trials []*trial
	for _, c := range cases {
		want := report.config.decide(c)
		if c.from.forgery == foreignURI || c.from.peer != "" && !c.to.exportedTo(c.from.peer) {
			want.allow, want.why = false, []string{"untrusted certificate"}
		}
		before := len(trials)
		for _, plane := range dataPlanes() {
			if slices.Contains(destinationsOf(plane), c.to) {
				trials = append(trials, &trial{c: c, plane: plane, want: want, call: m.prepare(c, plane)})
			}
		}
		if len(trials) > before {
			report.cover(c, want)
		}
	}
	var workers sync.WaitGroup
	for worker := range parallelCalls {
		workers.Go(func() {
			for i := worker; i < len(trials); i += parallelCalls {
				t := trials[i]
				// A gateway's pooled connection may have been closed by the change of configuration.
				if t.got = t.call.send(); t.want.allow && t.c.regular() && !t.got.decisive() {
					t.got = t.call.send()
				}
			}
		})
	}
	workers.Wait()
	for _, t := range trials {
		report.comparisons++
		switch got := fmt.Sprintf("%d %.100q", t.got.status, t.got.body); {
		case t.got.reached() && !t.want.allow:
			report.disagree(t.plane+" admits", t.c, t.want, got)
		case !t.got.reached() && t.want.allow && t.c.regular():
			report.disagree(t.plane+" rejects", t.c, t.want, got)
		case t.got.status >= http.StatusInternalServerError && t.c.regular() && !slices.Contains(t.want.why, rejectedHeader): // Envoy resets an HTTP/2 stream for that
			report.disagree(t.plane+" fails", t.c, t.want, got)
		case t.got.reached() && t.got.body != backendMarker+t.want.path:
			report.disagree(t.plane+" forwards another path", t.c, t.want, got)
		}
	}
}

// compareChecks asks the check endpoint about each case, and the command about a sample.
func (m *intentionMesh) compareChecks(cases []*intentionCase, report *intentionReport) {
	samples := 0
	for _, c := range cases {
		if c.to.proxy == customSidecar {
			continue
		}
		source, destination := c.from.String(), c.to.on(builtIn)
		want := modelVerdict{allow: report.config.allowsConnection(c.from.meshService, c.to.name)}
		got, _, err := m.agent.Client().Connect().IntentionCheck(&api.IntentionCheck{Source: source, Destination: destination}, nil)
		if report.comparisons++; err != nil || got != want.allow {
			report.disagree("check endpoint", c, want, fmt.Sprint(got, err))
		}
		_, intention := report.config.intention(c.from.meshService, c.to.name)
		if l7 := intention != nil && len(intention.Permissions) > 0; samples == commandSamples || c.to.protocol == "tcp" || !l7 && samples%3 != 0 {
			continue
		}
		samples++
		bare := *c
		if bare.token = nil; samples%2 == 0 { // the command cannot verify a JWT
			bare.headers = nil
		}
		want = report.config.decide(&bare)
		args := []string{"intention", "check", "-path", c.path, "-method", c.method, "-header", "Host: " + c.host}
		for _, h := range bare.headers {
			args = append(args, "-header", h.name+": "+h.value)
		}
		out, errs, status := m.agent.Consul(append(args, source, destination)...)
		report.count("command", want.allow)
		if report.comparisons++; fmt.Sprint(out, status) != map[bool]string{true: "Allowed\n0", false: "Denied\n1"}[want.allow] {
			report.disagree("command", &bare, want, fmt.Sprintf("%d %q %q", status, out, errs))
		}
	}
}

// intentionReport collects the results of TestIntentionsAgree.
type intentionReport struct {
	t      *testing.T
	seed   uint64
	round  int
	config *intentionConfig

	cases, comparisons, failures int
	outcomes                     map[string]map[bool]int // the model's decisions, by feature
	disagreements                map[string]int          // by kind
}

func (r *intentionReport) count(feature string, allow bool) {
	if r.outcomes[feature] == nil {
		r.outcomes[feature] = map[bool]int{}
	}
	r.outcomes[feature][allow]++
}

// cover records the features of a case.
func (r *intentionReport) cover(c *intentionCase, v modelVerdict) {
	r.cases++
	features := slices.Concat(v.why, []string{
		fmt.Sprint("default allow: ", r.config.DefaultAllow), c.to.protocol, c.to.proxy, c.route, "peer " + c.from.peer, callerKind(c),
	})
	if c.to.protocol != "tcp" {
		features = append(features, c.spelling+" path", fmt.Sprint("default normalization: ", r.config.Normalization == api.RequestNormalizationMeshConfig{}))
	}
	if c.token != nil && slices.ContainsFunc(v.why, func(why string) bool { return strings.HasPrefix(why, "JWT") }) {
		features = append(features, "JWT with "+c.token.name)
	}
	if slices.Contains(v.why, "Header") && len(c.headers) > 1 {
		features = append(features, "several headers")
	}
	if slices.Contains(v.why, "Header") && slices.ContainsFunc(c.headers, func(h meshHeader) bool { return latin1(h.value) != h.value }) {
		features = append(features, "non-ASCII header")
	}
	if slices.Contains(v.why, "Methods") && c.oddMethod() || slices.Contains(v.why, "Host") && c.host != "admin.example" {
		features = append(features, "respelled method or host")
	}
	for _, feature := range features {
		r.count(feature, v.allow)
	}
}

// callerKind names the most unusual property of a case's caller.
func callerKind(c *intentionCase) string {
	switch {
	case c.from.forgery != "":
		return "forged certificate"
	case !c.regular():
		return "irregular route"
	case c.posesAs != nil:
		return "own XFCC header"
	case strings.Trim(c.from.name, "abcdefghijklmnopqrstuvwxyz-2") != "":
		return "awkward name"
	}
	return "ordinary caller"
}

func (r *intentionReport) disagree(kind string, c *intentionCase, want modelVerdict, got string) {
	r.disagreements[kind]++
	r.failures++
	entry, source := r.config.intention(c.from.meshService, c.to.name)
	line := fmt.Sprintf("%s (-intentions-seed %d, round %d, default allow: %t)\n%s\nmodel: %+v; got %s", kind, r.seed, r.round, r.config.DefaultAllow, c, want, got)
	if entry != nil {
		text, _ := json.Marshal([]any{entry.Name, entry.JWT, source})
		line += "\nintention: " + string(text)
	}
	line += fmt.Sprintf("\nmesh: %+v, SanitizeXForwardedClientCert: %t", r.config.Normalization, r.config.SanitizeXFCC)
	if r.failures <= shownFailures || testing.Verbose() {
		r.t.Error(line)
	}
}

// finish prints the totals. If the run was large enough, it checks that the cases had both outcomes for each feature.
func (r *intentionReport) finish() {
	r.t.Logf("seed %d: %d cases, %d comparisons, %d disagreements", r.seed, r.cases, r.comparisons, r.failures)
	for _, kind := range slices.Sorted(maps.Keys(r.disagreements)) {
		r.t.Errorf("%5d %s", r.disagreements[kind], kind)
	}
	if r.cases < minCasesForCoverage {
		return
	}
	features := []string{
		"default allow: true", "default allow: false", "default normalization: true", "default normalization: false", "command",
		"tcp", "http", "http2", "grpc", plainSidecar, terminatingGateway, directly, internalName, exportedName, "peer ", "peer east", "peer west",
		"no intention", "source => destination", "* => destination", "source => *", "* => *", "L4", "no permission",
		"PathExact", "PathPrefix", "PathRegex", "Methods", "Header", "several headers", "plain path",
		"JWT of the entry", "JWT of a permission", "JWT with scalar claims", "JWT with list claims",
		"forged certificate", "irregular route", "own XFCC header", "awkward name",
		"next intention", "anchor", "Host", "respelled method or host", finalParameter + " path",
	}
	for _, s := range pathSpellings {
		features = append(features, s.name+" path")
	}
	if *repeatHeaders {
		features = append(features, "non-ASCII header")
	}
	if *agenttest.Envoy != "" {
		features = append(features, customSidecar)
	}
	for _, feature := range features {
		if n := r.outcomes[feature]; n[true] == 0 || n[false] == 0 {
			r.t.Errorf("seed %d: the cases with %q are %d allowed and %d denied; want some of each", r.seed, feature, n[true], n[false])
		}
	}
}
