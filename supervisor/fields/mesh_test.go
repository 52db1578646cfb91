package fields

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/maphash"
	"math/big"
	"reflect"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/connect/mesh"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/state"
	bootstrap "github.com/actor-consul/consul/cmd/consul/envoy"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/wire"
)

// meshes holds a separate mesh for each section of the examples, so that a write rebuilds only a few proxies.
type meshes map[int]*meshWorld

func newMeshes(t *testing.T, examples []*example, read map[string]bool) meshes {
	sections, all := map[int][]*example{}, meshes{}
	for _, e := range examples {
		if !e.spare {
			sections[e.section] = append(sections[e.section], e)
		}
	}
	for section, written := range sections {
		all[section] = newMeshWorld(t, written, read)
		all[section].observe()
		all[section].checkProblems()
	}
	return all
}

func (m meshes) try(e *example, variant object) (observation, error) {
	return m[e.section].try(e, variant)
}

// meshWorld is a server's state store, endpoints and mesh actor in virtual time, with a subscriber for each proxy.
type meshWorld struct {
	t     *testing.T
	store *state.Store
	index uint64

	local        messages.Published[messages.LocalView]
	localChanged chan struct{}
	mesh         ask.Address[messages.Mesh]
	proxies      map[string]*watchedProxy // by ID
	digester     digester
	versions     *versionAudit

	changed *example         // the example that was last replaced
	entry   wire.ConfigEntry // what has replaced it, if it is a config entry
}

// watchedProxy holds a proxy's latest snapshot, and the digests of the last one that was observed.
type watchedProxy struct {
	latest         atomic.Pointer[proxy.Snapshot]
	observed       *proxy.Snapshot
	builder        envoy.Builder // it is kept, so a field that its cache overlooks has no effect
	envoy, builtIn uint64
}

const peer = "peer"

var here = &wire.Node{Node: "here", Datacenter: "dc1", Address: "10.0.0.1", Meta: map[string]string{wire.MetaConsulVersion: "1.19.2"}}

// exposedChecks gives the proxy of the instance "checked" a check to expose.
var exposedChecks = map[string][]*wire.CheckType{"checked": {{CheckID: "c", HTTP: "http://10.0.0.1:80/health", ProxyHTTP: "http://10.0.0.1:21500/health"}}}

func newMeshWorld(t *testing.T, examples []*example, read map[string]bool) *meshWorld {
	w := &meshWorld{t: t, store: state.NewStore(), localChanged: make(chan struct{}), digester: digester{maphash.MakeSeed(), read, map[reflect.Type][]int{}}}
	w.versions, w.proxies = newVersionAudit(t), map[string]*watchedProxy{}
	w.local.Publish(&messages.LocalView{Changed: w.localChanged, Services: orderedtest.Of(map[string]*wire.NodeService{"checked": {ID: "checked", Service: "web"}})})
	err := w.update(func(tx *state.Tx) error {
		_, err := tx.CAApply(&wire.CARequest{
			Op: wire.CASetRootsAndConfig, Roots: []*wire.CARoot{{ID: "root", Active: true}}, Config: &wire.CAConfiguration{ClusterID: "11111111-2222-3333-4444-555555555555"},
		})
		format := &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries} // it enables the checks between entries
		return errors.Join(err, tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: format}),
			tx.PeeringWrite(object{"Peering": object{"ID": "11111111-2222-3333-4444-666666666666", "Name": peer, "PeerServerAddresses": []any{"10.2.0.1:8503"}}}),
			tx.TrustBundleWrite(object{"PeeringTrustBundle": object{"PeerName": peer, "TrustDomain": "peer.consul", "RootPEMs": []any{"root"}}}))
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range examples {
		if err := w.write(e.subject, e.body); err != nil {
			t.Fatalf("the example at line %d: %v", e.line, err)
		}
	}
	w.mesh = w.startMesh()
	w.watchProxies()
	return w
}

// watchProxies subscribes to the proxies that have no subscriber yet.
func (w *meshWorld) watchProxies() {
	for id, s := range w.local.Load().Services.All() {
		if s.Kind != "" && w.proxies[id] == nil {
			p := &watchedProxy{builder: envoy.Builder{EnvoyVersion: "1.40.0", SystemRoots: someRoots}}
			w.proxies[id] = p
			w.mesh.Tell(&proxy.WatchProxy{Until: w.t.Context(), ID: id, Deliver: func(u proxy.Update) { p.latest.Store(withoutRenewals(u.Snapshot)) }})
		}
	}
}

// checkProblems fails if a proxy cannot apply the examples, because a part that it omits would hide effects.
func (w *meshWorld) checkProblems() {
	for _, p := range w.proxies {
		if p.observed == nil {
			w.t.Fatal("a proxy has no snapshot")
		}
		if _, err := p.builder.Build(p.observed); err != nil {
			w.t.Errorf("%s: %v", p.observed.Service.ID, err)
		}
	}
}

func (w *meshWorld) startMesh() ask.Address[messages.Mesh] {
	status := &messages.Published[messages.RaftStatus]{}
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "a", LocalReadIndex: func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true }})
	cfg := dispatch.Config{Datacenter: "dc2", View: w.store.View, Status: status, Follow: func(q *querycache.Query) { go q.Follow(w.t.Context()) }}
	remote := dispatch.New(cfg).As(acl.Agent("test")) // a second datacenter with the same contents
	cfg.Datacenter, cfg.Routes = "dc1", &messages.Published[messages.Routes]{}
	cfg.Routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc2": {{Name: "b", Datacenter: "dc2"}}}})
	cfg.Call = func(ctx context.Context, _, method string, args wire.Request, reply any) error {
		m, ok := endpoint.Lookup(method)
		if !ok { // such as Status.Leader
			return fmt.Errorf("the test's dc2 does not serve %s", method)
		}
		return remote.Invoke(ctx, m, args, reply)
	}
	invoker := dispatch.New(cfg)
	sys := actortest.System(w.t)
	certs := actortest.NewProbeFunc(w.t, sys, "certs", func(ctx actor.Context) bool {
		if msg := ctx.Message().(*messages.GetLeaf); msg.Seen == 0 {
			msg.Answer(messages.Leaf{Cert: &wire.IssuedCert{Service: msg.Service, CertPEM: fmt.Sprint(msg.Service, msg.Names), RaftIndex: wire.RaftIndex{ModifyIndex: 1}}})
		} else {
			context.AfterFunc(msg.Wait, func() { msg.Refuse(messages.ErrUnavailable) })
		}
		return true
	})
	address, _ := actortest.Parent[messages.Mesh](w.t, sys, mesh.New(mesh.Config{
		Logger: zap.NewNop(), Node: here, Datacenter: "dc1", Domains: "consul.", DefaultDeny: true, CentralConfig: true,
		Local: &w.local, Tokens: new(messages.Published[messages.AgentTokens]), Watches: watch.New(invoker), Invoker: invoker, Certs: certs.Address[messages.Certs](sys),
	}), mesh.Name)
	return address
}

func (w *meshWorld) update(write func(*state.Tx) error) error {
	w.index++
	return w.store.Update(w.index, time.Now(), write)
}

func (w *meshWorld) apply(r *wire.ConfigEntryRequest) error {
	return w.update(func(tx *state.Tx) error {
		_, err := tx.ConfigEntryApply(r)
		return err
	})
}

func (w *meshWorld) env() *endpoint.Env {
	return &endpoint.Env{View: w.store.View(), Rights: acl.Unrestricted(acl.Agent("test"))}
}

func (w *meshWorld) write(subject string, body object) error {
	switch subject {
	case ignored.Service:
		return w.register(body)
	case ignored.Catalog:
		var r wire.RegisterRequest
		if err := json.Unmarshal([]byte(encode(body)), &r); err != nil {
			return err
		}
		if _, err := endpoint.Register.Prepare(w.env(), &r, &struct{}{}); err != nil {
			return err
		}
		return w.update(func(tx *state.Tx) error { return tx.EnsureRegistration(&r) })
	}
	entry, err := configentry.DecodeJSON([]byte(encode(set(body, []any{"Kind"}, subject))))
	if err != nil {
		return err
	}
	r := &wire.ConfigEntryRequest{Datacenter: "dc1", Entry: entry}
	if _, err := endpoint.ConfigEntryApply.Prepare(w.env(), r, new(bool)); err != nil {
		return err
	}
	if err := w.apply(r); err != nil {
		return err
	}
	w.entry = entry
	return nil
}

// register registers a service as an agent does: locally and in the catalog.
func (w *meshWorld) register(body object) error {
	var d wire.ServiceDefinition
	if err := json.Unmarshal([]byte(encode(body)), &d); err != nil {
		return err
	}
	r, err := definition.Service(&d)
	if err != nil {
		return err
	}
	if err := errors.Join(wire.CheckTenancy(&d), wire.ValidateProxy(r.Service)); err != nil {
		return err
	}
	stored := *r.Service
	err = w.update(func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Datacenter: "dc1", Node: here.Node, Address: here.Address, Service: &stored})
	})
	if err != nil {
		return err
	}
	view, last := *w.local.Load(), w.localChanged
	w.localChanged = make(chan struct{})
	view.Changed = w.localChanged
	view.Services.Set(r.Service.ID, r.Service)
	view.Exposed = orderedtest.Of(exposedChecks)
	w.local.Publish(&view)
	close(last)
	return nil
}

func (w *meshWorld) try(e *example, variant object) (observation, error) {
	if err := w.replace(e, variant); err != nil {
		return nil, err
	}
	return w.observe(), nil
}

// replace restores the example that was last replaced, and writes a variant of this one.
func (w *meshWorld) replace(e *example, variant object) error {
	renamed := w.changed != nil && w.entry != nil && w.changed.body["Name"] != nil && w.changed.body["Name"] != any(w.entry.GetName())
	if renamed {
		if err := w.apply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: w.entry}); err != nil {
			w.t.Fatalf("delete the renamed example of line %d: %v", w.changed.line, err)
		}
	}
	if w.changed != nil && (w.changed != e || renamed || variant["Name"] != e.body["Name"]) {
		if err := w.write(w.changed.subject, w.changed.body); err != nil {
			w.t.Fatalf("restore the example at line %d: %v", w.changed.line, err)
		}
	}
	w.changed, w.entry = e, nil
	if name, _ := variant["Name"].(string); e.subject != ignored.Service && variant["Name"] != e.body["Name"] {
		if err := w.prepareRename(e, name); err != nil {
			return err
		}
	}
	return w.write(e.subject, variant)
}

// prepareRename deletes an example, so that it can be written under another name.
func (w *meshWorld) prepareRename(e *example, name string) error {
	if _, taken := w.store.View().ConfigEntry(nil, e.subject, name); name == "" || taken != nil {
		return errors.New("the name is empty or taken")
	}
	old, err := wire.NewConfigEntry(e.subject, e.body["Name"].(string))
	if err != nil {
		return err
	}
	return w.apply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: old})
}

// withoutRenewals copies a snapshot, which may be nil, without the fields that change with time alone.
func withoutRenewals(snap *proxy.Snapshot) *proxy.Snapshot {
	if snap == nil {
		return nil
	}
	next := *snap
	next.Upstreams = nil
	for _, original := range snap.Upstreams {
		u := *original
		u.Targets = map[string]*proxy.Target{}
		for id, t := range original.Targets {
			u.Targets[id] = new(*t)
			u.Targets[id].Renewals = 0
		}
		next.Upstreams = append(next.Upstreams, &u)
	}
	return &next
}

// settle waits until the proxies have the snapshots for all writes.
func (w *meshWorld) settle() {
	updates, err := w.store.View().APIGatewayUpdates(nil, time.Now()) // the leader's part
	for _, r := range updates {
		err = errors.Join(err, w.apply(r))
	}
	if err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Second) // updates are batched
	synctest.Wait()
}

func (w *meshWorld) observe() observation {
	w.settle()
	var envoys, builtIns uint64
	for _, p := range w.proxies {
		if snap := p.latest.Load(); snap != p.observed {
			p.observed, p.envoy, p.builtIn = snap, 0, 0
			if snap != nil {
				p.envoy = w.digestForEnvoy(&p.builder, snap)
				p.builtIn = w.digester.digest(reflect.ValueOf(traffic.New(snap, nil)), map[pointer]uint64{})
			}
		}
		envoys, builtIns = envoys+p.envoy, builtIns+p.builtIn
	}
	return observation{inEnvoy: strconv.FormatUint(envoys, 16), inBuiltIn: strconv.FormatUint(builtIns, 16), inResponse: w.responses()}
}

// digestForEnvoy hashes a proxy's bootstrap configuration and xDS resources.
func (w *meshWorld) digestForEnvoy(b *envoy.Builder, snap *proxy.Snapshot) (sum uint64) {
	resources, _ := b.Build(snap) // a warning is not an effect
	for _, named := range resources.Of {
		for _, r := range named {
			sum += maphash.String(w.digester.seed, r.Version)
			w.versions.checkIfNew(snap, r)
		}
	}
	if settings, _ := bootstrap.ReadSettings(snap.Service.Proxy.Config); !reflect.ValueOf(settings).IsZero() {
		agent := bootstrap.Agent{AcceptsReports: true}
		text, _ := (&bootstrap.Bootstrap{Agent: agent, Settings: settings}).JSON()
		if plain, _ := (&bootstrap.Bootstrap{Agent: agent}).JSON(); string(text) != string(plain) {
			sum += maphash.Bytes(w.digester.seed, text)
		}
	}
	return sum
}

// responses returns the services that the peer gets, and whether a write may enable permissive mutual TLS.
func (w *meshWorld) responses() string {
	_, exported := w.store.View().ExportedTo(nil, peer)
	abort := errors.New("accepted")
	permissive := w.update(func(tx *state.Tx) error {
		entry := &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "probe", MutualTLSMode: api.MutualTLSModePermissive}
		_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry})
		return errors.Join(err, abort)
	})
	return fmt.Sprint(exported, permissive)
}

// inlineCertificates returns the placeholders for an inline-certificate in testdata, each followed by its value. The certificates
// $CERTIFICATE1 and $CERTIFICATE2 are both for the key, of which $KEY1 and $KEY2 are different spellings.
func inlineCertificates(t *testing.T) (pairs []string) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	for n, suffix := range map[int64]string{1: "", 2: "\n"} {
		template := &x509.Certificate{SerialNumber: big.NewInt(n), DNSNames: []string{"example.com"}}
		template.Subject.CommonName = "example.com"
		certificate, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
		if err != nil {
			t.Fatal(err)
		}
		pairs = append(pairs,
			fmt.Sprint("$CERTIFICATE", n), encode(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))),
			fmt.Sprint("$KEY", n), encode(suffix+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))))
	}
	return pairs
}

func someRoots() string { return "roots" }
