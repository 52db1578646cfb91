package gossip

import (
	"bytes"
	"compress/lzw"
	"errors"
	"io"
	"log"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	msgpack "github.com/actor-consul/consul/messages/wire"
)

// fakeConn is a connection whose data has all arrived.
type fakeConn struct {
	net.Conn
	io.Reader
	from   string
	closed int
}

func (c *fakeConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }
func (c *fakeConn) Close() error               { c.closed++; return nil }
func (c *fakeConn) RemoteAddr() net.Addr       { return connAddr(c.from) }

type connAddr string

func (connAddr) Network() string  { return "tcp" }
func (a connAddr) String() string { return string(a) }

func connFrom(addr string, content []byte) *fakeConn {
	return &fakeConn{Reader: iotest.HalfReader(bytes.NewReader(content)), from: addr}
}

func limiterLoggingTo(out io.Writer) *streamLimiter {
	return newStreamLimiter(log.New(out, "", 0), true)
}

// encoded encodes a message of memberlist's.
func encoded(t testing.TB, kind byte, msg any) []byte {
	t.Helper()
	out := bytes.NewBuffer([]byte{kind})
	if err := codec.NewEncoder(out, &codec.MsgpackHandle{}).Encode(msg); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func compressed(t testing.TB, content []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := lzw.NewWriter(&out, lzw.LSB, 8)
	if _, err := w.Write(content); err != nil {
		t.Fatal(err)
	}
	w.Close()
	return encoded(t, compressMsg, map[string]any{"Algo": 0, "Buf": out.Bytes()})
}

// syncAnnouncing returns the header of a push/pull sync that announces nodes and a
// state, without their data.
func syncAnnouncing(t testing.TB, nodes, state int64) []byte {
	return encoded(t, pushPullMsg, map[string]any{"Nodes": nodes, "UserStateLen": state, "Join": true})
}

func TestStreamsAreCounted(t *testing.T) {
	var log bytes.Buffer
	l := limiterLoggingTo(&log)
	var open []net.Conn
	accepted := func(addr string) bool {
		s, ok := l.accept(connFrom(addr, nil))
		if ok {
			open = append(open, s)
		}
		return ok
	}
	for range maxStreamsPerAddr {
		if !accepted("10.0.0.1:4711") {
			t.Fatal("refused below the limit")
		}
	}
	if accepted("10.0.0.1:4712") || !strings.Contains(log.String(), "[WARN] memberlist: too many streams, closed one from=10.0.0.1:4712") {
		t.Errorf("one address has too many streams, or the log does not name it: %s", log.String())
	}
	for i := range maxStreams - maxStreamsPerAddr {
		if !accepted([]string{"10.0.0.2:1", "10.0.0.3:1", "10.0.0.4:1"}[i%3]) {
			t.Fatal("one address uses up the limit of the others")
		}
	}
	late := connFrom("10.0.0.5:1", nil)
	if _, ok := l.accept(late); ok || late.closed != 1 {
		t.Errorf("accepted a stream above the limit, or left it open")
	}
	for _, s := range open {
		s.Close()
		s.Close() // a second Close must not count
	}
	if l.inbound != 0 || len(l.inboundFrom) != 0 || l.bytes != 0 {
		t.Errorf("%d streams, %d bytes and %v are left, want none", l.inbound, l.bytes, l.inboundFrom)
	}
}

func TestStreamCheck(t *testing.T) {
	node := encoded(t, 0, map[string]any{"Name": "n", "Addr": []byte{10, 0, 0, 1}})[1:]
	sync := slices.Concat(syncAnnouncing(t, 2, 3), node, node, []byte("what follows"))
	long := bytes.Repeat([]byte{0}, 1<<20)
	tests := []struct {
		name     string
		content  []byte
		reserved int // in addition to the length of content
		refused  error
	}{
		{name: "nothing"},
		{name: "ping", content: encoded(t, 0, map[string]any{"SeqNo": 1})},
		{name: "sync", content: sync, reserved: 2*nodeBytes + 3},
		{name: "compressed_sync", content: compressed(t, sync), reserved: 2*nodeBytes + 3 + len(sync)},
		{name: "highly_compressed", content: compressed(t, long), reserved: len(long)},
		{name: "user_message", content: encoded(t, userMsg, map[string]any{"UserMsgLen": 100}), reserved: 100},
		{name: "garbage", content: []byte("\x06\xc1\xff\xfe garbage"), refused: msgpack.ErrMalformed},
		{name: "incomplete", content: sync[:10], refused: io.ErrUnexpectedEOF},
		{name: "incomplete_nodes", content: syncAnnouncing(t, 2, 3), refused: io.ErrUnexpectedEOF},
		{name: "garbage_compressed", content: encoded(t, compressMsg, map[string]any{"Algo": 0, "Buf": []byte("\xff\xff\xff\xff")})},
		{name: "announces_four_billion", content: []byte("\x09\x81\xa3Buf\xc6\xff\xff\xff\xff"), refused: msgpack.ErrTooLarge},
		{name: "header_announces_four_billion", content: []byte("\x06\xc9\xff\xff\xff\xff\xff"), refused: msgpack.ErrTooLarge},
		{name: "node_announces_four_billion", content: append(syncAnnouncing(t, 1, 0), "\x81\xa4Name\xc9\xff\xff\xff\xff\xff"...), refused: msgpack.ErrTooLarge},
		{name: "negative", content: syncAnnouncing(t, -1, 3)},
		{name: "above_memberlists_limit", content: syncAnnouncing(t, 1<<40, 3)}, // memberlist refuses it
		{name: "too_many_nodes", content: syncAnnouncing(t, maxStreamBytes/nodeBytes+1, 0), refused: errStreamBytes},
		{name: "too_long_a_state", content: syncAnnouncing(t, 1, maxStreamBytes), refused: errStreamBytes},
		{name: "too_many_nodes_compressed", content: compressed(t, syncAnnouncing(t, maxStreamBytes/nodeBytes+1, 0)), refused: errStreamBytes},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			l := limiterLoggingTo(io.Discard)
			s, _ := l.accept(connFrom("10.0.0.1:1", tt.content))
			got, err := io.ReadAll(s)
			switch {
			case tt.refused != nil:
				if !errors.Is(err, tt.refused) {
					t.Errorf("err = %v, want %v", err, tt.refused)
				}
			case err != nil || !bytes.Equal(got, tt.content):
				t.Errorf("read %d bytes, %v; want the %d that were sent", len(got), err, len(tt.content))
			case l.bytes != int64(len(tt.content)+tt.reserved):
				t.Errorf("%d bytes are reserved, want %d", l.bytes, len(tt.content)+tt.reserved)
			}
			s.Close()
			if l.bytes != 0 {
				t.Errorf("%d bytes are reserved after Close", l.bytes)
			}
		})
	}
}

// TestStreamsShareTheLimit has an inbound and an outbound stream announce more together
// than the limit.
func TestStreamsShareTheLimit(t *testing.T) {
	l := limiterLoggingTo(io.Discard)
	half := syncAnnouncing(t, 0, maxStreamBytes/2)
	first, _ := l.accept(connFrom("10.0.0.1:1", half))
	second := l.outbound(connFrom("10.0.0.2:1", half))
	if _, err := io.ReadAll(first); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(second); !errors.Is(err, errStreamBytes) {
		t.Errorf("err = %v, want %v", err, errStreamBytes)
	}
	second.Close()
	first.Close()
	third, _ := l.accept(connFrom("10.0.0.3:1", half))
	if _, err := io.ReadAll(third); err != nil {
		t.Errorf("after the others were closed: %v", err)
	}
	if _, err := third.Read(make([]byte, 1)); err != io.EOF { //nolint:errorlint // io.Reader requires this very value
		t.Errorf("err = %v at the end", err)
	}
}

// TestEncryptedStreamsAreNotChecked sends a message that check would refuse.
func TestEncryptedStreamsAreNotChecked(t *testing.T) {
	l := newStreamLimiter(log.New(io.Discard, "", 0), false)
	content := syncAnnouncing(t, maxStreamBytes/nodeBytes+1, 0)
	s, _ := l.accept(connFrom("10.0.0.1:1", content))
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, content) || l.bytes != int64(len(content)) {
		t.Errorf("read %q, %v and reserved %d bytes", got, err, l.bytes)
	}
}

// FuzzStream reads any unencrypted data. Memberlist has to get exactly that data or an
// error, and closing has to free everything that was reserved.
func FuzzStream(f *testing.F) {
	f.Add([]byte{})
	f.Add(syncAnnouncing(f, 2, 100))
	f.Add(syncAnnouncing(f, 1<<20, 1<<30))
	f.Add(compressed(f, syncAnnouncing(f, 3, 4)))
	f.Add(encoded(f, userMsg, map[string]any{"UserMsgLen": 1 << 27}))
	f.Add([]byte{compressMsg, 0x82, 0xa3, 'B', 'u', 'f', 0xdb, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, content []byte) {
		l := limiterLoggingTo(io.Discard)
		s, ok := l.accept(connFrom("10.0.0.1:1", content))
		if !ok {
			t.Fatal("the first stream was refused")
		}
		var got []byte
		var err error
		// Compressed data grows by the factor of lzw.
		if n := actortest.Allocated(func() { got, err = io.ReadAll(s) }); n > 1<<20+64*uint64(len(content)) {
			t.Errorf("%d bytes allocate %d", len(content), n)
		}
		if err == nil && !bytes.Equal(got, content) {
			t.Errorf("sent %x, read %x", content, got)
		}
		if l.bytes > maxStreamBytes {
			t.Errorf("%d bytes are reserved, the limit is %d", l.bytes, maxStreamBytes)
		}
		_ = s.Close()
		if l.inbound != 0 || l.bytes != 0 {
			t.Errorf("%d streams and %d bytes are left", l.inbound, l.bytes)
		}
	})
}

// FuzzTags decodes any data as the tags of a member.
func FuzzTags(f *testing.F) {
	f.Add([]byte("consul"))
	f.Add([]byte("\xff\x82\xa4role\xa6consul\xa2dc\xa3dc1"))
	f.Add([]byte("\xff\xdf\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, meta []byte) {
		var tags map[string]string
		var err error
		if n := actortest.Allocated(func() { tags, err = decodeTags(meta) }); n > 1<<20 { // the decoder allocates the first part of what is announced
			t.Errorf("%x allocates %d bytes", meta, n)
		}
		if err == nil && tags == nil {
			t.Errorf("%x is decoded as no tags without an error", meta)
		}
	})
}
