package serverrpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func receive[T any](t *testing.T, ch <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-ch:
	case <-time.After(patience):
		t.Fatal("the channel has no value")
	}
	return v
}

// TestFirstByte sends first bytes that the server refuses, each on two connections. The log has one
// line about them.
func TestFirstByte(t *testing.T) {
	const tls, unsupported = "TLS is not configured on this server", "unsupported protocol"
	for _, tt := range []struct {
		name string
		kind frame.Kind
		want string
	}{
		{"tls", frame.TLS, tls},
		{"gossip", frame.Gossip, unsupported + " kind=WAN gossip"},
		{"tls_insecure", frame.TLSInsecure, tls},
		{"raft_forwarding", frame.RaftForwarding, unsupported + " kind=raft forwarding"},
		{"native_tls", frame.NativeTLS, tls},
		{"http", 'G', unsupported + " kind=0x47"},
		{"unknown", 0xff, unsupported + " kind=0xff"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t, nil)
			for range 2 {
				nc := s.dial(t, byte(tt.kind))
				wantClosed(t, nc)
			}
			lines := s.drainLog()
			if n := countLines(lines, tt.want); n != 1 || len(lines) != 1 || !strings.Contains(lines[0], "from=127.0.0.1:") {
				t.Errorf("logged %q, want one line with %q and the address of the client", lines, tt.want)
			}
		})
	}
}

// TestRaft checks that the raft actor receives a connection with all bytes after the first one.
func TestRaft(t *testing.T) {
	s := startServer(t, nil)
	nc := s.dial(t, byte(frame.Raft), 'a', 'b')
	conn := actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	write(t, nc, "c")
	got := make([]byte, 3)
	if _, err := io.ReadFull(conn, got); string(got) != "abc" || err != nil {
		t.Errorf("raft reads %q, %v", got, err)
	}
	write(t, conn, "d")
	if _, err := io.ReadFull(nc, got[:1]); got[0] != 'd' || err != nil {
		t.Errorf("raft writes %q, %v", got[:1], err)
	}
}

// TestRaftIsMissing closes a raft connection if the raft actor is not running.
func TestRaftIsMissing(t *testing.T) {
	sys := actortest.System(t)
	s := startServer(t, func(cfg *Config) { cfg.Raft = ask.At[messages.Raft](sys, sys.NewLocalPID("nobody")) })
	wantClosed(t, s.dial(t, byte(frame.Raft)))
}

// TestHandshakeTimeout closes a connection without a first byte. After the first byte, the timeout
// does not apply any more.
func TestHandshakeTimeout(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.HandshakeTimeout = 10 * time.Millisecond })
	wantClosed(t, s.dial(t))
	wantClosed(t, s.dial(t))
	if lines := s.drainLog(); len(lines) != 1 || !strings.Contains(lines[0], "handshake timed out") {
		t.Errorf("logged %q", lines)
	}

	nc := s.dial(t, byte(frame.RPC))
	r := newReader(nc)
	for range 3 {
		write(t, nc, encodeRequest(t, 1, "Status.Ping", struct{}{}))
		readAnswer(t, r, new(struct{}))
	}
}

// TestConnsPerClient checks the limit for connections from one address, which includes those that
// were handed to raft.
func TestConnsPerClient(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.MaxConnsPerClient = 2 })
	first := s.dial(t, byte(frame.RPC))
	_ = s.dial(t, byte(frame.Raft))
	raft := actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn
	wantClosed(t, s.dial(t))
	wantClosed(t, s.dial(t))
	if n := countLines(s.drainLog(), "rejecting requests that exceed a limit"); n != 1 {
		t.Errorf("logged %d times, want once", n)
	}
	write(t, first, encodeRequest(t, 1, "Status.Ping", struct{}{}))
	readAnswer(t, newReader(first), new(struct{}))
	_ = raft.Close()
	nc := s.dial(t, byte(frame.RPC))
	write(t, nc, encodeRequest(t, 1, "Status.Ping", struct{}{}))
	readAnswer(t, newReader(nc), new(struct{}))
}

// TestInvalidRequests sends invalid data on all kinds of connections. The server closes them and
// logs each text once for a client. Other connections are not affected.
func TestInvalidRequests(t *testing.T) {
	deep := strings.Repeat("\x91", 3000) + "\xc0"
	head := "\x82\xa3Seq\x01\xadServiceMethod\xabStatus.Ping"
	for _, tt := range []struct {
		name, text string
	}{
		{"http", "GET / HTTP/1.1\r\n\r\n"},
		{"no_msgpack", "\xc1"},
		{"no_map", "\x91\x01"},
		{"long_name", "\x81\xadServiceMethod\xdb\x00\x10\x00\x00"},
		{"long_arguments", head + "\xdb\x7f\xff\xff\xff"},
		{"many_arguments", head + "\xdd\xff\xff\xff\xff"},
		{"wrong_header", "\x81\xa3Seq\xa1x"},
		{"random_frames", "\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t, nil)
			if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				nc := s.dial(t, append([]byte{byte(frame.RPC)}, tt.text...)...)
				wantClosed(t, nc)
				nc = s.dial(t, append([]byte{byte(frame.MultiplexV2)}, tt.text+strings.Repeat("\xff", 12)...)...)
				for n, err := 1, error(nil); err == nil && n > 0; { // yamux may send a last frame
					n, err = nc.Read(make([]byte, 100))
				}
				nc = s.stream(t, frame.MultiplexV2)
				write(t, nc, tt.text)
				wantClosed(t, nc)
			}
			if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
				t.Errorf("another connection: %v", err)
			}
			lines := s.drainLog()
			for _, text := range []string{"cannot read the request", "closed a stream: unsupported protocol", "closed a multiplexed connection"} {
				if n := countLines(lines, text); n > 1 {
					t.Errorf("%q is logged %d times", text, n)
				}
			}
		})
	}
	t.Run("arguments_in_arguments", func(t *testing.T) {
		s := startServer(t, nil)
		nc := s.dial(t, append([]byte{byte(frame.RPC)}, "\x82\xa3Seq\x01\xadServiceMethod\xa7KVS.Get"+deep...)...)
		if got := readAnswer(t, newReader(nc), nil); !strings.Contains(got.Error, "malformed") {
			t.Errorf("answer %+v", got)
		}
	})
}

// TestTooManyStreams opens more streams than a connection may have.
func TestTooManyStreams(t *testing.T) {
	const maxStreams = 100
	s := startServer(t, func(cfg *Config) { cfg.MaxRequests = maxStreams })
	mux := s.mux(t, frame.MultiplexV2)
	var streams []net.Conn
	for range fair.Capacity(maxStreams) {
		nc, err := mux.Open()
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, nc)
	}
	extra, err := mux.Open()
	if err != nil {
		t.Fatal(err)
	}
	wantClosed(t, extra)
	s.awaitLog(t, "closed a stream: the connection has too many")
	last := streams[len(streams)-1]
	write(t, last, encodeRequest(t, 1, "Status.Ping", struct{}{}))
	readAnswer(t, newReader(last), new(struct{}))
}

// FuzzConn sends any bytes on a connection. The server must not panic, and must end the connection.
func FuzzConn(f *testing.F) {
	ping := encodeRequest(f, 1, "Status.Ping", struct{}{})
	get := encodeRequest(f, 2, "KVS.Get", &wire.KeyRequest{Key: "k"})
	for _, seed := range []string{
		"", "\x00", "\x00" + ping, "\x00" + ping + get, "\x00\xc1", "\x00" + ping[:10], "\x03\x16\x03\x01",
		"\x04", "\x04\x00\x01\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00" + string(rune(len(ping))) + ping,
		"\x04\x00\x00\x00\x01\x00\x00\x00\x01\xff\xff\xff\xff", "\x05\x81\xa2Op\x00", "\x05\x82\xa2Op\x01\xaaDatacenter\xa3dc1archive", "\x05\x98\x5c\x5b\xc9\xc9\x6f\x00\x00\xff", "\x02\x01", "GET / HTTP/1.0\r\n\r\n", "\x16\x03\x01\x02\x00",
	} {
		f.Add([]byte(seed))
	}
	store := state.NewStore()
	status := new(messages.Published[messages.RaftStatus])
	s := newServer(Config{
		Logger: zap.NewNop(), Status: status, Datacenter: "dc1", MaxConnsPerClient: 10, MaxRequest: 1 << 16, MaxRequests: 100, MaxAllRequests: 100, HandshakeTimeout: patience, Security: insecure{},
		Invoker: dispatch.New(dispatch.Config{Features: operations.WithoutActors(), Datacenter: "dc1", View: store.View, Status: status, QueryConfig: messages.QueryConfig{Hold: time.Millisecond}}),
	}, zap.NewNop())
	f.Cleanup(s.close)
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 0 && (b[0] == byte(frame.Raft) || b[0] == byte(frame.GRPC)) {
			return // raft connections are handed over, and net/http takes a second to close an invalid one
		}
		local, remote := net.Pipe()
		served, read := make(chan bool), make(chan bool)
		go func() { s.serveConn(remote); close(served) }()
		go func() { _, _ = io.Copy(io.Discard, local); close(read) }()
		_ = local.SetWriteDeadline(time.Now().Add(patience))
		_, _ = local.Write(b)
		_ = local.Close()
		<-served
		<-read
	})
}

// FuzzMethods calls each method with any arguments. Equal arguments have equal answers, no read
// changes the state, and the memory stays within RequestLimits.
func FuzzMethods(f *testing.F) {
	store := state.NewStore()
	status := new(messages.Published[messages.RaftStatus])
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "me", LeaderAddr: "127.0.0.1:1"})
	sys := actortest.System(f)
	raft := actortest.NewProbeFunc(f, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.ConfirmLeader:
			msg.Answer(messages.ReadIndex{Index: 2})
		case interface{ Refuse(error) }: // all requests that change something
			msg.Refuse(messages.ErrUnavailable)
		}
		return true
	}).Address[messages.Raft](sys)
	cfg := Config{
		Logger: zap.NewNop(), Status: status, Datacenter: "dc1", Raft: raft,
		Invoker: dispatch.New(dispatch.Config{Features: operations.WithoutActors(), Datacenter: "dc1", View: store.View, Status: status, Raft: raft, QueryConfig: messages.QueryConfig{Hold: time.Millisecond}}),
	}
	err := store.Update(2, time.Now(), func(tx *state.Tx) error {
		tx.KVSSet(&wire.DirEntry{Key: "a/b", Value: []byte("v")})
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Node: "n", Address: "10.0.0.1", NodeMeta: map[string]string{"k": "v"}, Service: &wire.NodeService{ID: "w", Service: "web", Tags: []string{"x"}, Port: 80},
			Checks: wire.HealthChecks{{Node: "n", CheckID: "c", ServiceID: "w", Status: wire.HealthPassing}},
		})
	})
	if err != nil {
		f.Fatal(err)
	}
	all := methods(cfg)
	names := slices.Sorted(maps.Keys(all))
	for i, name := range names {
		args := all[name].newArgs()
		fillIn(reflect.ValueOf(args).Elem(), 4)
		if c, ok := args.(*wire.ConfigEntryRequest); ok {
			c.Entry = &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web"}
		}
		var body bytes.Buffer
		if err := wire.NewEncoder(&body).Encode(args); err != nil {
			f.Fatal(name, err)
		}
		f.Add(uint16(i), body.Bytes())
	}
	f.Fuzz(func(t *testing.T, which uint16, body []byte) {
		m := all[names[int(which)%len(names)]]
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		call := func() (text string, err error) {
			in := frame.NewReader(bytes.NewReader(body), frame.RequestLimits(1<<16))
			one, err := in.Body()
			if err != nil {
				return "", err
			}
			args, reply := m.newArgs(), m.newReply()
			if err := in.Decode(one, args); err != nil {
				return "", err
			}
			if _, err := m.run(ctx, nil, args, reply); err != nil {
				return "", err
			}
			answer, err := frame.Marshal(&frame.ResponseHeader{ServiceMethod: m.name}, reply)
			if err != nil {
				t.Errorf("the reply of %s to %x cannot be encoded: %v", m.name, body, err)
			}
			return string(answer), nil
		}
		before := store.View().LastIndex()
		var once string
		var err error
		if n := actortest.Allocated(func() { once, err = call() }); n > 16<<20+60*uint64(len(body)) {
			t.Errorf("%s allocates %d bytes for %d", m.name, n, len(body))
		}
		if errors.Is(err, messages.ErrCrashed) || store.View().LastIndex() != before {
			t.Errorf("%s with %x: %v, at index %d, before %d", m.name, body, err, store.View().LastIndex(), before)
		}
		if again, errAgain := call(); ctx.Err() == nil && ((err == nil) != (errAgain == nil) || len(again) != len(once)) {
			t.Errorf("%s with %x is answered %q, %v, and then %q, %v", m.name, body, once, err, again, errAgain)
		}
	})
}

// fillIn sets all fields of v, down to a number of levels, so that its encoding has all of them.
func fillIn(v reflect.Value, levels int) {
	if levels == 0 || !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "MinQueryIndex" && name != "RequireConsistent" { // these would make the method wait
				fillIn(v.Field(i), levels-1)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillIn(v.Elem(), levels)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillIn(v.Index(0), levels)
	case reflect.String:
		v.SetString("n")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Bool:
		v.SetBool(true)
	}
}
