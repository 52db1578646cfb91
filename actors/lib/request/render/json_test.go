package render

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages/wire"
)

// TestJSONEqualsMarshal uses values that are large enough to be encoded in parts.
func TestJSONEqualsMarshal(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		return strings.Repeat([]string{"", "a", "<é\x01>", "\xff", "\u2028\"", "\xfe"}[random.IntN(6)], random.IntN(40))
	}
	var instances wire.CheckServiceNodes
	services := wire.Services{}
	for range 2000 {
		instances = append(instances, wire.CheckServiceNode{
			Node:    &wire.Node{Node: text(), Meta: map[string]string{text(): text(), text(): text()}},
			Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{Config: map[string]any{text(): random.Float64(), "b": nil}}},
			Checks:  wire.HealthChecks{nil, {Output: text(), Definition: wire.HealthCheckDefinition{HTTP: text(), Interval: time.Duration(random.IntN(2))}}},
		})
		services[text()+text()] = []string{strings.Repeat(text(), 30)}
	}
	for _, v := range []any{instances, services, &wire.IndexedCheckServiceNodes{Nodes: instances}, wire.DirEntries{{Value: make([]byte, maxBuffered)}}} {
		got, err := JSON(t.Context(), v)
		if want, _ := json.Marshal(v); err != nil || string(got) != string(want) || memory.SizeOf(v) <= maxBuffered {
			t.Errorf("%T, estimated at %d bytes: got %d, want %d, %v", v, memory.SizeOf(v), len(got), len(want), err)
		}
	}
}

// unencodable fails a test that encodes it.
type unencodable struct{ Text string }

func (unencodable) MarshalJSON() ([]byte, error) { panic("the value was encoded") }

func TestJSONReservesMemoryFirst(t *testing.T) {
	account := memory.New(1<<20, 2<<20).Open(netip.Addr{})
	if _, err := JSON(memory.With(t.Context(), &account), []unencodable{{strings.Repeat("x", 2<<20)}}); err == nil {
		t.Error("a list that exceeds the memory limit was accepted")
	}
}

func TestJSONReservesMemoryForEscapes(t *testing.T) {
	for letter, fits := range map[string]bool{"x": true, "<": false} {
		account := memory.New(4<<20, 4<<20).Open(netip.Addr{})
		list := slices.Repeat([]string{strings.Repeat(letter, 1<<10)}, 2<<10)
		if _, err := JSON(memory.With(t.Context(), &account), list); (err == nil) != fits {
			t.Errorf("2 MiB of %s with a limit of 4 MiB: %v", letter, err)
		}
	}
}

func TestJSONStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := JSON(ctx, []any{strings.Repeat("x", 2*maxBuffered), unencodable{}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
