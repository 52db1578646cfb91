package authority

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	hraft "github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// world holds the leaders of several datacenters.
type world struct {
	*testing.T
	sys *actor.ActorSystem
	all map[string]*datacenter // immutable after newWorld
}

// datacenter is a state store, with its leader's authority actor and invoker.
type datacenter struct {
	*world
	name      string
	fsm       *catalog.FSM
	index     atomic.Uint64
	raft      ask.Address[messages.Raft]
	actor     ask.Address[messages.Authority]
	status    messages.Published[messages.RaftStatus]
	published messages.Published[messages.CAHealth]
	invoker   atomic.Pointer[dispatch.Invoker] // nil: it is unreachable
	noToken   atomic.Bool                      // its replication token has no permissions
	crashIn   atomic.Int64                     // the leader fails before the log entry with this number, counted from now
	log       *observer.ObservedLogs
	term      uint64
}

func newWorld(t *testing.T, names ...string) *world {
	w := &world{T: t, sys: actortest.System(t), all: map[string]*datacenter{}}
	for _, name := range names {
		d := &datacenter{world: w, name: name, fsm: catalog.NewFSM()}
		d.raft = actortest.NewProbeFunc(t, w.sys, "raft-"+name, d.answerAsRaft).Address[messages.Raft](w.sys)
		w.all[name] = d
	}
	return w
}

func (d *datacenter) answerAsRaft(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *messages.ConfirmLeader:
		msg.Answer(messages.ReadIndex{Index: d.index.Load()})
	case *messages.ApplyEntry:
		if d.crashIn.Add(-1) == 0 {
			msg.Refuse(messages.ErrLeadershipLost)
			break
		}
		msg.Answer(messages.Applied{Result: d.fsm.Apply(&hraft.Log{Index: d.index.Add(1), Data: msg.Entry})})
		if ca := d.ca(); ca.Active() != nil && ca.Config.Provider == connectca.Provider && (!ca.CanSign() || !ca.SignsWith(ca.Secret.IntermediateCert+ca.Secret.RootCert)) {
			d.Errorf("%s cannot sign after a log entry", d.name)
		}
	}
	return true
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (d *datacenter) ca() *connectca.State { return endpoint.CAState(d.fsm.View()) }

// start starts a new leader with the given primary. In a new datacenter it writes the first configuration.
func (w *world) start(name, primary string, settings map[string]any) *datacenter {
	w.Helper()
	d := w.all[name]
	d.stop()
	provider, _ := settings["provider"].(string)
	settings = maps.Clone(settings)
	delete(settings, "provider")
	if d.ca().Config == nil {
		first, err := connectca.First("", provider, settings, primary != name, time.Now())
		w.must(err)
		d.initialize(first)
	}
	d.term++
	d.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "me", Ready: true, Term: d.term})
	core, log := observer.New(zap.InfoLevel)
	d.log = log
	d.actor = actortest.Spawn[messages.Authority](w.T, w.sys, New(Config{
		Logger: zap.New(core), Datacenter: name, Primary: primary, Raft: d.raft, Status: &d.status, View: d.fsm.View, Published: &d.published,
		Datacenters: func() []string { return slices.Sorted(maps.Keys(w.all)) }, Invoke: d.invokeThere,
		Initial: wire.CAConfiguration{Provider: provider, Config: settings},
	}), fmt.Sprint(Name, "-", name, "-", d.term))
	d.invoker.Store(dispatch.New(dispatch.Config{
		Datacenter: name, View: d.fsm.View, Status: &d.status, Raft: d.raft, Authority: d.actor, ACL: endpoint.ACLSettings{PrimaryDatacenter: primary},
		Rights: func(c acl.Caller) acl.Rights {
			if c == acl.Token("none") {
				return acl.Compile(nil, acl.Options{}).Rights()
			}
			return acl.Everything
		},
	}))
	return d
}

// initialize writes a new datacenter's CA.
func (d *datacenter) initialize(first *connectca.State) {
	for _, step := range connectca.Steps(new(connectca.State), first) {
		entry, err := wire.Encode(wire.ConnectCARequestType, step)
		d.must(err)
		d.fsm.Apply(&hraft.Log{Index: d.index.Add(1), Data: entry})
	}
}

// stop ends the leadership, and cuts the datacenter off.
func (d *datacenter) stop() {
	d.invoker.Store(nil)
	if d.actor.Exists() {
		_ = d.sys.Root.StopFuture(d.actor.PID()).Wait() // it may have been stopped before
	}
}

func (d *datacenter) invokeThere(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error {
	there, token := d.all[args.RequestDatacenter()].invoker.Load(), "replication"
	if there == nil {
		return wire.ErrDCNotAvailable
	}
	if d.noToken.Load() {
		token = "none"
	}
	return there.As(acl.Token(token)).Invoke(ctx, m, args, reply)
}

func (d *datacenter) access() dispatch.Access { return d.invoker.Load().As(acl.Token("")) }

func (d *datacenter) configure(config *wire.CAConfiguration) error {
	return dispatch.Do(d.Context(), d.access(), dispatch.ConnectCAConfigurationSet, &wire.CARequest{Datacenter: d.name, Config: config}, new(struct{}))
}

// rotate asks for a root with another kind of key.
func (d *datacenter) rotate() {
	d.Helper()
	d.must(d.configure(&wire.CAConfiguration{Config: map[string]any{"PrivateKeyBits": 224, "LeafCertTTL": "1h", "IntermediateCertTTL": "3h"}}))
}

// sidecar holds a proxy's certificates at one moment.
type sidecar struct {
	datacenter string
	roots      wire.IndexedCARoots
	leaf       wire.IssuedCert
}

func (d *datacenter) sidecar(names ...string) (*sidecar, error) {
	s := &sidecar{datacenter: d.name}
	if err := dispatch.Read(d.Context(), d.access(), endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: d.name}, &s.roots); err != nil {
		return nil, err
	}
	_, csr, err := connectca.Request(s.roots.TrustDomain, d.name, "web", names...)
	d.must(err)
	return s, dispatch.Do(d.Context(), d.access(), dispatch.ConnectCASign, &wire.CASignRequest{Datacenter: d.name, CSR: csr}, &s.leaf)
}

// accepts returns an error unless a proxy accepts another's certificate and identity.
func (s *sidecar) accepts(other *sidecar) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, r := range s.roots.Roots {
		options.Roots.AppendCertsFromPEM([]byte(r.RootCert))
	}
	block, rest := pem.Decode([]byte(other.leaf.CertPEM))
	options.Intermediates.AppendCertsFromPEM(rest)
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err == nil {
		_, err = leaf.Verify(options)
	}
	if want := s.roots.InAllDomains("spiffe://" + s.roots.TrustDomain + leaf.URIs[0].Path); err == nil && !slices.Contains(want, leaf.URIs[0].String()) {
		err = fmt.Errorf("%s is none of %v", leaf.URIs[0], want)
	}
	return err
}

// sidecars returns a new proxy in each datacenter. They and the earlier ones must all accept each other.
func (w *world) sidecars(earlier []*sidecar, of ...*datacenter) (all []*sidecar) {
	w.Helper()
	for _, d := range of {
		s, err := d.sidecar()
		w.must(err)
		all = append(all, s)
	}
	for _, s := range all {
		for _, other := range slices.Concat(all, earlier) {
			if err, back := s.accepts(other), other.accepts(s); err != nil || back != nil {
				w.Fatalf("a new proxy of %s says %v about one of %s, which says %v", s.datacenter, err, other.datacenter, back)
			}
		}
	}
	return all
}

// connected advances virtual time in steps. Each step's proxies must connect to the previous step's, which are out of date.
func (w *world) connected(steps int, each time.Duration, before []*sidecar, of ...*datacenter) []*sidecar {
	w.Helper()
	for range steps {
		time.Sleep(each)
		synctest.Wait()
		before = w.sidecars(before, of...)
	}
	return before
}

// logged checks how often a string appears in the log.
func (d *datacenter) logged(times int, text string) {
	d.Helper()
	if got := d.log.Filter(func(e observer.LoggedEntry) bool { return strings.Contains(e.Message, text) }).Len(); got != times {
		d.Errorf("%s has logged %q %d times, want %d: %v", d.name, text, got, times, d.log.All())
	}
}

func (d *datacenter) follows(primary *datacenter) {
	d.Helper()
	if own, theirs := d.ca(), primary.ca(); own.Active().ID != theirs.Active().ID || own.Config.ClusterID != theirs.Config.ClusterID {
		d.Errorf("%s has another root or trust domain than %s: %v", d.name, primary.name, d.log.All())
	}
}

// snapshot returns a function that restores the current state in a datacenter, as an operator would.
func (d *datacenter) snapshot() (restore func(in *datacenter)) {
	snapshot, err := d.fsm.Snapshot()
	d.must(err)
	saved := new(sink)
	d.must(snapshot.Persist(saved))
	index := d.index.Load()
	return func(in *datacenter) {
		_, missing, err := in.fsm.CheckSnapshot(bytes.NewReader(saved.Bytes()))
		d.must(err)
		records, err := missing()
		d.must(err)
		in.index.Store(max(in.index.Load(), index) + 1)
		d.must(in.fsm.Restore(io.NopCloser(bytes.NewReader(slices.Concat(saved.Bytes(), records)))))
	}
}

type sink struct{ bytes.Buffer }

func (*sink) ID() string    { return "snapshot" }
func (*sink) Cancel() error { return nil }
func (*sink) Close() error  { return nil }
