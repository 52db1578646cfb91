package quota

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

type leader struct {
	Ledger
	store  *state.Store
	quotas messages.Quotas
}

func newLeader(t *testing.T, quotas messages.Quotas, stored ...any) *leader {
	l := &leader{store: state.NewStore(), quotas: quotas}
	for _, body := range stored {
		if err := l.apply(body); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func (l *leader) apply(body any) error {
	return l.store.Update(l.store.View().LastIndex()+1, time.Now(), func(tx *state.Tx) error {
		if r, ok := body.(*wire.RegisterRequest); ok {
			return tx.EnsureRegistration(r)
		}
		if _, errs := tx.Txn(body.(*wire.TxnRequest).Ops); len(errs) > 0 {
			return errors.New(errs[0].What)
		}
		return nil
	})
}

func (l *leader) admit(t *testing.T, body any) error {
	release, err := l.Admit(t.Context(), &l.quotas, l.store.View, body)
	if release != nil {
		release()
	}
	return err
}

func text(n int) string { return strings.Repeat("x", n) }

func txn(ops ...*wire.TxnOp) *wire.TxnRequest { return &wire.TxnRequest{Ops: ops} }

func kv(op wire.KVOp, key string, size int) *wire.TxnOp {
	return &wire.TxnOp{KV: &wire.TxnKVOp{Verb: op, DirEnt: wire.DirEntry{Key: key, Value: make([]byte, size)}}}
}

func serviceOp(op wire.CatalogOp, s *wire.NodeService) *wire.TxnOp {
	return &wire.TxnOp{Service: &wire.TxnServiceOp{Verb: op, Node: "n", Service: *s}}
}

func web(id string, tags ...string) *wire.NodeService {
	return &wire.NodeService{ID: id, Service: "web", Tags: tags}
}

func check(id, status, output string) *wire.HealthCheck {
	return &wire.HealthCheck{Node: "n", CheckID: id, ServiceID: "1", Status: status, Output: output}
}

func register(s *wire.NodeService, checks ...*wire.HealthCheck) *wire.RegisterRequest {
	return &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: s, Checks: checks}
}

func TestFullStateRejectsOnlyGrowth(t *testing.T) {
	l := newLeader(t, messages.Quotas{StateMaxBytes: 1}, txn(kv(wire.KVSet, "a/1", 100)), register(web("1", "tag"), check("c", "passing", "")))
	entry := &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web"}
	for name, body := range map[string]any{
		"same size":     txn(kv(wire.KVLock, "a/1", 100)),
		"delete":        txn(kv(wire.KVDelete, "a/1", 0)),
		"move":          txn(kv(wire.KVSet, "b/1", 100), kv(wire.KVDeleteTree, "a/", 0)),
		"release":       txn(kv(wire.KVUnlock, "a/1", freeUnlockValue)),
		"replace":       txn(serviceOp(wire.CatalogDelete, web("1")), serviceOp(wire.CatalogSet, web("2"))),
		"health":        register(web("1", "tag"), check("c", "critical", text(4096))),
		"large output":  register(nil, check("c", "critical", text(900_000))),
		"maintenance":   register(nil, check(wire.MaintenanceID("1"), "critical", "")),
		"node update":   &wire.RegisterRequest{Node: "n", NodeMeta: map[string]string{"rack": text(100)}},
		"login":         &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AuthMethod: "sso"}}},
		"session ended": &wire.SessionRequest{Op: wire.SessionDestroy},
		"entry deleted": &wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: entry},
	} {
		if err := l.admit(t, body); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, body := range map[string]any{
		"set":           &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "new"}},
		"cas":           txn(kv(wire.KVCAS, "a/1", 101)),
		"lock":          txn(kv(wire.KVLock, "a/2", 0)),
		"large release": txn(kv(wire.KVUnlock, "a/1", freeUnlockValue+1)),
		"deleted twice": txn(kv(wire.KVDelete, "a/1", 0), kv(wire.KVDelete, "a/1", 0), kv(wire.KVSet, "a/2", 101)),
		"longer tag":    register(web("1", "tags")),
		"new check":     register(nil, check("d", "passing", "")),
		"long status":   register(nil, check("c", text(100), "")),
		"new node":      &wire.RegisterRequest{Node: "m"},
		"session":       &wire.SessionRequest{Op: wire.SessionCreate},
		"query":         &wire.PreparedQueryRequest{Op: wire.PreparedQueryCreate, Query: &wire.PreparedQuery{}},
		"entry":         &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry},
		"large login":   &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AuthMethod: "sso", Description: text(essentialHeadroom)}}},
	} {
		if err := l.admit(t, body); !errors.Is(err, ErrExceeded) {
			t.Errorf("%s: got %v, want a rejection", name, err)
		}
	}
}

// eachString sets each string reachable from v in turn, and calls try.
func eachString(v reflect.Value, path, value string, try func(path string)) {
	old := reflect.New(v.Type()).Elem()
	old.Set(v)
	defer v.Set(old)
	switch v.Kind() {
	case reflect.String:
		v.SetString(value)
		try(path)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && !strings.Contains(path, "."+f.Name+".") {
				eachString(v.Field(i), path+"."+f.Name, value, try)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		eachString(v.Elem(), path, value, try)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		eachString(v.Index(0), path, value, try)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf(value), reflect.Zero(v.Type().Elem()))
		try(path)
	}
}

func TestEveryFieldIsBounded(t *testing.T) {
	l := newLeader(t, messages.Quotas{})
	n, s, c := &wire.TxnNodeOp{Verb: wire.CatalogSet}, &wire.TxnServiceOp{Verb: wire.CatalogSet}, &wire.TxnCheckOp{Verb: wire.CatalogCAS}
	body := txn(&wire.TxnOp{Node: n}, &wire.TxnOp{Service: s}, &wire.TxnOp{Check: c})
	var accepted []string
	for _, object := range []any{&n.Node, &s.Service, &c.Check} {
		v := reflect.ValueOf(object).Elem()
		eachString(v, v.Type().Name(), text(maxProxy), func(path string) {
			if !errors.Is(l.admit(t, body), ErrTooLarge) {
				accepted = append(accepted, path)
			}
			if len(c.Check.Output) > maxOutput {
				t.Error("the output was not truncated")
			}
		})
	}
	if want := []string{"NodeService.Meta", "HealthCheck.Output"}; !slices.Equal(accepted, want) { // the state limits Meta
		t.Errorf("accepted %v, want %v", accepted, want)
	}
}

func TestOversizedRegistrations(t *testing.T) {
	var many []*wire.HealthCheck
	for i := range 40 {
		many = append(many, check(strconv.Itoa(i), "passing", ""))
	}
	old := register(web("1", text(900_000)), many[:3]...)
	for name, tt := range map[string]struct {
		stored, write *wire.RegisterRequest
		want          error
	}{
		"stored, new health": {old, register(old.Service, check("0", "critical", "down")), nil},
		"stored, shrinks":    {old, register(web("1", text(800_000))), nil},
		"stored, grows":      {old, register(web("1", text(900_001))), ErrTooLarge},
		"tags, then checks":  {register(web("1", text(60_000))), register(nil, many...), ErrTooLarge},
		"checks, then tags":  {register(web("1"), many...), register(web("1", text(60_000))), ErrTooLarge},
		"repeated check":     {old, register(nil, slices.Repeat(many[:1], 20)...), ErrTooLarge},
	} {
		if err := newLeader(t, messages.Quotas{}, tt.stored).admit(t, tt.write); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

// A write waits while its outcome depends on a write in flight.
func TestConcurrentWrites(t *testing.T) {
	for name, tt := range map[string]struct {
		keys    int
		first   wire.KVOp // what both writes do to the stored key
		applied bool
		want    error
	}{
		"last key taken":      {2, wire.KVGet, true, ErrExceeded},
		"first write fails":   {2, wire.KVGet, false, nil},
		"same deletion twice": {1, wire.KVDelete, true, ErrExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t, messages.Quotas{KV: []messages.KeyQuota{{MaxKeys: tt.keys}}}, txn(kv(wire.KVSet, "a", 0)))
			first := txn(kv(tt.first, "a", 0), kv(wire.KVSet, "b", 0))
			release, err := l.Admit(t.Context(), &l.quotas, l.store.View, first)
			if err != nil {
				t.Fatal(err)
			}
			second := make(chan error)
			go func() { second <- l.admit(t, txn(kv(tt.first, "a", 0), kv(wire.KVSet, "c", 0))) }()
			if synctest.Wait(); tt.applied {
				err = l.apply(first)
			}
			release()
			if got := <-second; err != nil || !errors.Is(got, tt.want) {
				t.Errorf("%s: got %v and %v, want %v", name, err, got, tt.want)
			}
		})
	}
}

func randomWrite(r *rand.Rand) any {
	s := &wire.NodeService{ID: strconv.Itoa(r.IntN(8)), Service: []string{"web", "WEB", "db"}[r.IntN(3)], Tags: []string{text(r.IntN(900))}}
	key := func() string { return fmt.Sprintf("%d/%d/%d", r.IntN(2), r.IntN(2), r.IntN(9)) }
	switch r.IntN(12) {
	case 0, 1, 2:
		return register(s, &wire.HealthCheck{Node: "n", CheckID: s.ID, ServiceID: s.ID, Notes: text(r.IntN(99))})
	case 3:
		return txn(serviceOp(wire.CatalogDelete, s))
	case 4:
		return txn(kv(wire.KVSet, key(), r.IntN(300)), kv(wire.KVDeleteTree, key()[:4], 0))
	default:
		return txn(kv(wire.KVSet, key(), r.IntN(300)), kv(wire.KVDelete, key(), 0), kv(wire.KVSet, key(), r.IntN(300)))
	}
}

func TestUsageMatchesRecount(t *testing.T) {
	l := newLeader(t, messages.Quotas{
		StateMaxBytes: 22_000,
		KV:            []messages.KeyQuota{{Prefix: "0/", MaxBytes: 1200}, {Prefix: "0/1", MaxKeys: 4}},
		Services:      []messages.ServiceQuota{{Name: "*", MaxInstances: 2}, {Name: "Web", MaxBytes: 9000}},
	})
	r, rejections := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for i := range tier.Size(1200, 5000) {
		if i%1000 == 0 {
			l.store = newLeader(t, l.quotas, register(nil)).store // as after a restore
		}
		body := randomWrite(r)
		if err := l.admit(t, body); err != nil {
			rejections[err.Error()] = true
		} else if err := l.apply(body); err != nil {
			t.Fatal(err)
		}
		l.update(&l.quotas, l.store.View())
		recount := amounts{}
		for _, q := range Report(l.store.View(), &l.quotas, acl.Unrestricted(acl.Token(""))).Quotas {
			recount.add(scope{q.Kind, q.Name}, amount{q.Bytes, q.Count})
			if q.Percent() > 100 {
				t.Fatalf("write %d exceeds %+v", i, q)
			}
		}
		if !maps.Equal(l.used, recount) || len(l.reserved)+len(l.writers) > 0 {
			t.Fatalf("write %d: usage %v, recount %v, reserved %v", i, l.used, recount, l.reserved)
		}
	}
	if len(rejections) != 5 {
		t.Errorf("want a rejection by each quota, got %v", rejections)
	}
}

func TestReportRanksPrefixes(t *testing.T) {
	body := txn(kv(wire.KVSet, "a", 299), kv(wire.KVSet, "t/a/1", 995), kv(wire.KVSet, "t/b", 97), kv(wire.KVSet, "z", 299))
	for i := range 100 {
		body.Ops = append(body.Ops, kv(wire.KVSet, strconv.Itoa(i)+"/", 0))
	}
	l := newLeader(t, messages.Quotas{}, body)
	got := Report(l.store.View(), &l.quotas, acl.Unrestricted(acl.Token(""))).Prefixes
	want := []toprpc.StoredData{{Name: "t/", Bytes: 1100, Count: 2}, {Name: "t/a/", Bytes: 1000, Count: 1}, {Bytes: 600, Count: 2}}
	if len(got) != toprpc.MaxRows || !slices.Equal(got[:3], want) {
		t.Errorf("got %v, want %v first", got, want)
	}
}

func TestReportSplitsTheStateByKind(t *testing.T) {
	l := newLeader(t, messages.Quotas{}, txn(kv(wire.KVSet, "a", 299), kv(wire.KVSet, "b", 99)))
	got := Report(l.store.View(), &l.quotas, acl.OnlyOpen)
	if want := (toprpc.StoredData{Name: "keys", Bytes: 400 + 2*rowOverhead, Count: 2}); !slices.Contains(got.Kinds, want) || len(got.Prefixes) > 0 {
		t.Errorf("got %+v, want %v and no prefix", got, want)
	}
}
