package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

func TestLine(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	got := appendLines(nil, []messages.RecordRequest{{
		Received: at, Accessor: "a", Method: "PUT", URL: "/v1/kv/x\n?a&b", From: "10.0.0.1:9", UserAgent: `"curl"`, Host: "h:8500", Status: 403,
	}}, at.Add(time.Second))
	want := `{"created_at":"2026-01-02T03:04:06Z","event_type":"audit","payload":{"version":"1","type":"HTTPEvent","timestamp":"2026-01-02T03:04:05Z",` +
		`"auth":{"accessor_id":"a"},"request":{"operation":"PUT","endpoint":"/v1/kv/x\n?a&b","remote_addr":"10.0.0.1:9","user_agent":"\"curl\"","host":"h:8500"},` +
		`"response":{"status":"403"},"stage":"OperationComplete"}}` + "\n"
	if string(got) != want {
		t.Errorf("\n%s\nwant\n%s", got, want)
	}
}

func TestLineWithObjects(t *testing.T) {
	line := appendLines(nil, []messages.RecordRequest{{Omitted: 3, Objects: []messages.AuditObject{
		{Type: "key", Verb: "set", Name: "a\n\"b"}, {Type: "t", Name: "n", ID: "i", Node: "o", Source: "s", Datacenter: "d"},
	}}}, time.Time{})
	want := `"host":"","objects":[{"type":"key","verb":"set","name":"a\n\"b"},` +
		`{"type":"t","name":"n","id":"i","node":"o","source":"s","datacenter":"d"}],"objects_omitted":3},"response"`
	if !json.Valid(line) || !bytes.Contains(line, []byte(want)) {
		t.Errorf("\n%s\nwant\n%s", line, want)
	}
}

// FuzzField compares appendField with encoding/json.
func FuzzField(f *testing.F) {
	for c := range 256 {
		f.Add("a" + string([]byte{byte(c)}))
	}
	f.Add("ü\u2028")
	f.Fuzz(func(t *testing.T, value string) {
		want := bytes.NewBufferString("{x:")
		enc := json.NewEncoder(want)
		enc.SetEscapeHTML(false)
		err := enc.Encode(value)
		if got := string(appendField([]byte("{"), "x:", value)) + "\n"; err != nil || got != want.String() {
			t.Errorf("got %q, want %q (%v)", got, want, err)
		}
	})
}

// disk is a file on a disk that may be full.
type disk struct {
	bytes.Buffer
	err  error
	free int // the bytes that still fit if err is set
}

func (d *disk) Write(p []byte) (int, error) {
	if d.err != nil {
		n, _ := d.Buffer.Write(p[:d.free])
		return n, d.err
	}
	return d.Buffer.Write(p)
}

func TestFullDisk(t *testing.T) {
	full := errors.New("no space left")
	out := &disk{err: full}
	sys := actortest.System(t)
	at, _ := actortest.Parent[messages.Audit](t, sys, New(Config{Logger: zap.NewNop(), Out: out}), Name)
	if _, err := ask.Do(t.Context(), at, &messages.RecordRequest{URL: "/lost"}); !errors.Is(err, full) {
		t.Errorf("a full disk: %v", err)
	}
	out.err = nil // the actor has answered, and does nothing until the next request
	if _, err := ask.Do(t.Context(), at, &messages.RecordRequest{URL: "/kept"}); err != nil || !bytes.Contains(out.Bytes(), []byte("/kept")) {
		t.Errorf("with room again: %v, %s", err, &out.Buffer)
	}
}

// TestDiskFillsWithinALine checks that only whole lines count as written.
func TestDiskFillsWithinALine(t *testing.T) {
	out := &disk{err: errors.New("no space left"), free: 400}
	at, _ := actortest.Parent[messages.Audit](t, actortest.System(t), New(Config{Logger: zap.NewNop(), Out: out}), Name)
	if n, err := ask.Do(t.Context(), at, &messages.RecordRequests{Requests: make([]messages.RecordRequest, 3)}); n != 1 || err == nil {
		t.Errorf("wrote %d lines, %v", n, err)
	}
}
