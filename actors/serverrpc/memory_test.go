package serverrpc

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRequestWithoutMemory sends a large write while the budget is used up, and a read on the same stream.
func TestRequestWithoutMemory(t *testing.T) {
	t.Parallel()
	budget := memory.New(4<<20, 0)
	for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
		other := budget.Open(netip.MustParseAddr(address))
		other.Keep(2 << 20)
	}
	s := startServer(t, func(cfg *Config) { cfg.Memory = budget })
	nc := s.stream(t, frame.MultiplexV2)
	in := newReader(nc)

	write(t, nc, encodeRequest(t, 1, "KVS.Apply", &wire.KVSRequest{
		Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: make([]byte, 400_000)},
	}))
	text := readAnswer(t, in, new(bool)).Error
	err := wire.RemoteError(text)
	if !errors.Is(err, wire.ErrRetryElsewhere) || !errors.Is(err, dispatch.ErrNoMemory) ||
		!strings.Contains(text, "limit: limits.request_memory, caller: address 127.0.0.1") {
		t.Errorf("the write: %q", text)
	}

	write(t, nc, encodeRequest(t, 2, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k"}))
	var reply wire.IndexedDirEntries
	if resp := readAnswer(t, in, &reply); resp.Seq != 2 || resp.Error != "" || len(reply.Entries) > 0 {
		t.Errorf("the read: %+v, %d entries", resp, len(reply.Entries))
	}
}

// TestRequestsAreChargedAtTheirSize keeps more large requests in flight than the budget has megabytes.
func TestRequestsAreChargedAtTheirSize(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.Memory = memory.New(8<<20, 0) })
	if err := s.put(t.Context(), s.addr(), "v"); err != nil {
		t.Fatal(err)
	}
	nc := s.stream(t, frame.MultiplexV2)
	args := &wire.KeyRequest{Datacenter: "dc1", Key: strings.Repeat("k", 200_000), QueryOptions: wire.QueryOptions{MinQueryIndex: 1000}}
	const last = 12
	for seq := range uint64(last) {
		write(t, nc, encodeRequest(t, seq, "KVS.Get", args))
	}
	write(t, nc, encodeRequest(t, last, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k"}))
	if resp := readAnswer(t, newReader(nc), new(wire.IndexedDirEntries)); resp.Seq != last || resp.Error != "" {
		t.Errorf("the first response: %+v", resp)
	}
}
