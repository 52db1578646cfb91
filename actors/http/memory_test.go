package http

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRequestMemory reads a large list while other requests use the whole budget, and afterwards.
func TestRequestMemory(t *testing.T) {
	tier.Long(t)
	s := newTestAgent(t)
	s.cfg.Memory = memory.New(4<<20, 100<<20)
	a := s.api(t)
	for _, key := range []string{"a/1", "a/2", "a/3"} {
		call(a, http.MethodPut, "/v1/kv/"+key, strings.Repeat("x", 300<<10))
	}
	call(a, http.MethodPut, "/v1/kv/small", "x")

	other := s.cfg.Memory.Open(netip.MustParseAddr("10.0.0.9"))
	if err := other.Take(t.Context(), 20<<20); err != nil { // alone, a request may exceed the budget
		t.Fatal(err)
	}
	got := call(a, http.MethodGet, "/v1/kv/a/?recurse", "")
	if got.Code != http.StatusTooManyRequests || got.Header().Get("Retry-After") == "" || !strings.Contains(got.Body.String(), "limits.request_memory") {
		t.Errorf("a large list: %d %v %.200s", got.Code, got.Header(), got.Body)
	}
	if got := call(a, http.MethodGet, "/v1/kv/small?raw", ""); got.Body.String() != "x" {
		t.Errorf("a small value: %d %s", got.Code, got.Body)
	}
	other.Close()
	for _, target := range []string{"/v1/kv/a/?recurse", "/v1/kv/a/?recurse&pretty"} {
		var list wire.DirEntries
		got := call(a, http.MethodGet, target, "")
		if err := json.Unmarshal(got.Body.Bytes(), &list); err != nil || len(list) != 3 || len(list[2].Value) != 300<<10 {
			t.Errorf("%s afterwards: %d, %d keys, %v", target, got.Code, len(list), err)
		}
	}
	if err := other.Take(t.Context(), 20<<20); err != nil {
		t.Errorf("the requests have kept memory: %v", err)
	}
	other.Close()
}

// TestLargeListsAreTheSame compares the JSON of a list that is encoded by its elements with that of json.Marshal.
func TestLargeListsAreTheSame(t *testing.T) {
	long := strings.Repeat("<é\x01>", 50000)
	for _, v := range []any{
		[]wire.CheckServiceNode{{Node: &wire.Node{Node: long}, Checks: wire.HealthChecks{{Output: long}}}, {}},
		wire.HealthChecks{{Output: long}, nil},
		[]string{long, "a"}, map[string]string{"a": long},
	} {
		got, err := encodeJSON(t.Context(), render.PooledJSON, v, false)
		if want, _ := json.Marshal(v); err != nil || string(got) != string(want) {
			t.Errorf("%T: %d bytes, want %d, %v", v, len(got), len(want), err)
		}
	}
}

// TestRecycledBuffersKeepResponsesApart reads large values concurrently, as JSON from pooled buffers and raw from the state.
func TestRecycledBuffersKeepResponsesApart(t *testing.T) {
	a := newTestAgent(t).api(t)
	var readers sync.WaitGroup
	for i, letter := range []string{"a", "b", "c", "d"} {
		path, value := "/v1/kv/"+letter, strings.Repeat(letter, 200_000+i)
		call(a, "PUT", path, value)
		readers.Go(func() {
			for _, query := range slices.Repeat([]string{"", "?pretty", "?recurse"}, 5) {
				var got []struct{ Value []byte }
				if err := json.Unmarshal(call(a, "GET", path+query, "").Body.Bytes(), &got); err != nil || len(got) != 1 || string(got[0].Value) != value {
					t.Errorf("%s: another value, or %v", path+query, err)
				}
				if call(a, "GET", path+"?raw", "").Body.String() != value {
					t.Errorf("%s: the stored value has changed", path)
				}
			}
		})
	}
	readers.Wait()
}
