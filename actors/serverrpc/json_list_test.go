package serverrpc

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

func (s *testServer) list(t *testing.T, addr, prefix string, opts wire.QueryOptions) (reply wire.IndexedDirEntries, err error) {
	err = s.pool.Call(t.Context(), addr, "KVS.List", &wire.KeyRequest{Datacenter: "dc1", Key: prefix, QueryOptions: opts}, &reply)
	return reply, err
}

// TestListAsJSON reads lists from the leader and through a follower. Later calls reuse the stream, so they fail if bytes were left in it.
func TestListAsJSON(t *testing.T) {
	t.Parallel()
	leader, follower := startServer(t, nil), startServer(t, nil)
	follower.becomeFollower(leader.addr())
	for _, size := range []int{1, 100_000, 900_000} {
		if err := leader.put(t.Context(), leader.addr(), strings.Repeat("v", size)); err != nil {
			t.Fatal(err)
		}
		for _, addr := range []string{leader.addr(), follower.addr()} {
			plain, err := leader.list(t, addr, "", wire.QueryOptions{})
			if err != nil || len(plain.Entries) != 1 || plain.Trailer != nil {
				t.Fatalf("without AcceptsJSON: %d entries, %d bytes of JSON, %v", len(plain.Entries), len(plain.Trailer), err)
			}
			want, _ := json.Marshal(plain.Entries)
			for _, index := range []uint64{0, 1, 1} { // blocking queries share the JSON
				got, err := leader.list(t, addr, "", wire.QueryOptions{AcceptsJSON: true, MinQueryIndex: index})
				if err != nil || got.Entries != nil || string(got.Trailer) != string(want) || got.Index != plain.Index || !got.KnownLeader {
					t.Errorf("%d bytes after index %d: %d entries, index %d, %.100s, %v", size, index, len(got.Entries), got.Index, got.Trailer, err)
				}
			}
		}
	}
	if got, err := leader.list(t, leader.addr(), "missing", wire.QueryOptions{AcceptsJSON: true}); err != nil || got.Trailer != nil {
		t.Errorf("an empty list: %q, %v", got.Trailer, err)
	}
	if got, err := leader.list(t, leader.addr(), "", wire.QueryOptions{AcceptsJSON: true, JSONHealthFilter: 3}); err != nil || len(got.Entries) != 1 {
		t.Errorf("an unknown health filter: %d entries, %v", len(got.Entries), err)
	}
}

func TestListAsJSONNeedsMemory(t *testing.T) {
	t.Parallel()
	budget := memory.New(4<<20, 0)
	s := startServer(t, func(cfg *Config) { cfg.Memory = budget })
	if err := s.put(t.Context(), s.addr(), strings.Repeat("v", 400_000)); err != nil {
		t.Fatal(err)
	}
	opts := wire.QueryOptions{AcceptsJSON: true}

	account := memory.New(100_000, 200_000).Open(netip.Addr{})
	args := &wire.KeyRequest{Datacenter: "dc1", QueryOptions: opts}
	err := s.pool.Call(memory.With(t.Context(), &account), s.addr(), "KVS.List", args, new(wire.IndexedDirEntries))
	if err == nil || !strings.Contains(err.Error(), "exceeds this agent's memory limit") {
		t.Errorf("the caller has no memory: %v", err)
	}

	for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
		other := budget.Open(netip.MustParseAddr(address))
		other.Keep(2 << 20)
	}
	nc := s.stream(t, frame.MultiplexV2)
	write(t, nc, encodeRequest(t, 1, "KVS.List", args))
	args.MinQueryIndex = 1
	write(t, nc, encodeRequest(t, 2, "KVS.List", args))
	write(t, nc, encodeRequest(t, 3, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k", QueryOptions: wire.QueryOptions{AcceptsValue: true}}))
	in := newReader(nc)
	for range 3 {
		if resp := readAnswer(t, in, new(wire.IndexedDirEntries)); !errors.Is(wire.RemoteError(resp.Error), wire.ErrRetryElsewhere) || resp.TrailerSize != 0 {
			t.Fatalf("the server has no memory: %+v", resp)
		}
	}
}

func TestRawChecksTheLimit(t *testing.T) {
	in := frame.NewReader(strings.NewReader("0123456789"), frame.ReplyLimits(4))
	if _, err := in.Await(); err != nil {
		t.Fatal(err)
	}
	if _, err := in.Raw(5); !errors.Is(err, frame.ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}

// TestValueAsTrailer reads values from the leader and through a follower. The last read shows that the state still has its value.
func TestValueAsTrailer(t *testing.T) {
	t.Parallel()
	leader, follower := startServer(t, nil), startServer(t, nil)
	follower.becomeFollower(leader.addr())
	for _, size := range []int{memory.Free, memory.Free + 1, 900_000} {
		value := strings.Repeat("v", size)
		if err := leader.put(t.Context(), leader.addr(), value); err != nil {
			t.Fatal(err)
		}
		for _, addr := range []string{leader.addr(), follower.addr()} {
			for _, opts := range []wire.QueryOptions{{AcceptsValue: true}, {AcceptsValue: true, MinQueryIndex: 1}, {MinQueryIndex: 1}, {}} {
				var got wire.IndexedDirEntries
				err := leader.pool.Call(t.Context(), addr, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k", QueryOptions: opts}, &got)
				if err != nil || len(got.Entries) != 1 || got.Entries[0].Key != "k" || got.Index == 0 {
					t.Fatalf("%d bytes with %+v: %d entries, index %d, %v", size, opts, len(got.Entries), got.Index, err)
				}
				inEntry, inTrailer := value, ""
				if opts.AcceptsValue && size > memory.Free {
					inEntry, inTrailer = "", value
				}
				if string(got.Entries[0].Value) != inEntry || string(got.Trailer) != inTrailer {
					t.Errorf("%d bytes with %+v: %d in the entry, %d in the trailer", size, opts, len(got.Entries[0].Value), len(got.Trailer))
				}
			}
		}
	}
}
