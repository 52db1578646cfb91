package render

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

func sameString(a, b string) bool { return a == b }

func TestJoinedMatchesMarshal(t *testing.T) {
	var elements, members Cache[string]
	for _, object := range []map[string]string{
		{}, {"a": "1"}, {"a": "2", "b": "<&>", `"<`: "]", "\xff": "\u2028", "large": strings.Repeat("<", 2*maxCached)},
	} {
		for range 2 { // the second time from the cache
			inArray := &Joined[string]{Brackets: "[]", Total: len(object), Cache: &elements}
			inObject := &Joined[string]{Brackets: "{}", Total: len(object), Cache: &members}
			array := []string{}
			for _, id := range slices.Sorted(maps.Keys(object)) {
				array = append(array, object[id])
				inArray.Add(id, object[id], sameString)
				inObject.Add(id, object[id], sameString)
			}
			for list, plain := range map[*Joined[string]]any{inArray: array, inObject: object} {
				want, _ := json.Marshal(plain)
				if got, err := JSON(t.Context(), list); err != nil || string(got) != string(want) {
					t.Errorf("got %.99s, %v; want %.99s", got, err, want)
				}
			}
		}
	}
}

func TestCacheIsBounded(t *testing.T) {
	list, large := &Joined[string]{Brackets: "[]", Total: 1, Cache: new(Cache[string])}, strings.Repeat("x", maxCached)
	converted, always := 0, func(string) bool { return true }
	for i, step := range []struct {
		id        string
		converted int
	}{{"a", 1}, {"a", 1}, {large, 2}, {large, 3}, {"b", 4}, {"a", 4}, {"c", 5}, {"c", 5}, {"a", 6}} {
		if _, err := list.Get(step.id, always, func() (string, error) { converted++; return step.id, nil }); err != nil || converted != step.converted {
			t.Errorf("step %d: %d conversions, %v; want %d", i, converted, err, step.converted)
		}
	}
	failed := errors.New("failed")
	for range 2 {
		if _, err := list.Get("d", always, func() (string, error) { return "", failed }); !errors.Is(err, failed) {
			t.Errorf("err = %v", err)
		}
	}
}

func TestJoinedStops(t *testing.T) {
	list := &Joined[string]{Brackets: "[]", Total: 1, Cache: new(Cache[string])}
	for range 1 << 10 {
		list.Add("a", strings.Repeat("x", 4<<10), sameString)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := JSON(ctx, list); !errors.Is(err, context.Canceled) {
		t.Errorf("err = %v after the client has disconnected", err)
	}
	account := memory.New(1<<20, 2<<20).Open(netip.Addr{})
	defer account.Close()
	if _, err := JSON(memory.With(t.Context(), &account), list); err == nil {
		t.Error("a list of 4 MB fits into a limit of 2 MB")
	}
}
