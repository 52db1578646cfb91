package querycache_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// TestUnusedQueriesAreEvicted adds one key to the table each second.
func TestUnusedQueriesAreEvicted(t *testing.T) {
	for name, tt := range map[string]struct {
		use  func(t *testing.T, b *testTable, name string)
		most int64
	}{
		"current": {func(t *testing.T, b *testTable, name string) { b.key(name).Answer(t.Context(), 0) }, 80},
		"outdated": {func(t *testing.T, b *testTable, name string) {
			b.key(name).Answer(t.Context(), 0)
			b.put(t, name, "changed")
		}, 30},
		"one read by new classes": {func(t *testing.T, b *testTable, _ string) {
			class, _ := acl.ClassOf(&acl.Grant{Rights: acl.Compile(nil, acl.Options{})})
			b.Query(querycache.Reader{Class: class}, &endpoint.KVGet, &wire.KeyRequest{Key: "shared"}).Answer(t.Context(), 0)
		}, 80},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newTestTable(querycache.Config{})
				waited := b.key("waited")
				defer waited.Subscribe(func() {}).Cancel()
				for i := range 300 {
					tt.use(t, b, fmt.Sprint(i))
					time.Sleep(time.Second)
				}
				if n := b.Stats().Queries; n > tt.most {
					t.Errorf("the table has %d keys, want at most %d", n, tt.most)
				}
				if b.key("waited") != waited {
					t.Error("a query with a waiting client was evicted")
				}
				synctest.Wait()
			})
		})
	}
}

func TestWorkingSetSurvivesSweeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, seconds, perSecond = 12_000, 150, 250
		b := newTestTable(querycache.Config{})
		for second := range seconds {
			for i := range perSecond {
				b.key(fmt.Sprint((second*perSecond+i)%keys)).Answer(t.Context(), 0)
			}
			b.key(fmt.Sprint("new/", second))
			time.Sleep(time.Second)
		}
		if n := b.Stats().Evaluated; n != keys {
			t.Errorf("%d evaluations for %d keys", n, keys)
		}
	})
}
