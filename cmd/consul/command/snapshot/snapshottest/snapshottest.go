// Package snapshottest has a sample archive and a fake agent for the tests of the snapshot commands.
package snapshottest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// State returns a state.bin with some keys and a session.
func State(t testing.TB) []byte {
	t.Helper()
	var b bytes.Buffer
	enc := wire.NewEncoder(&b)
	put := func(v any) {
		t.Helper()
		if err := enc.Encode(v); err != nil {
			t.Fatal(err)
		}
	}
	put(map[string]uint64{"LastIndex": 7})
	b.WriteByte(byte(wire.SessionRequestType))
	put(&wire.Session{ID: "s"})
	for _, key := range []string{"app/a/x", "app/a/y", "app/b", "z\x1b[2J"} {
		b.WriteByte(byte(wire.KVSRequestType))
		put(&wire.DirEntry{Key: key, Value: make([]byte, 1000)})
	}
	return b.Bytes()
}

// Archive returns an archive of State.
func Archive(t testing.TB) []byte {
	t.Helper()
	return ArchiveOf(t, Cluster, "alder")
}

// Cluster is the name of the cluster in Archive.
const Cluster = "dc1-3f9a61c07be2"

// ArchiveOf returns an archive of State from a cluster with these server IDs. Consul's clusters have no name.
func ArchiveOf(t testing.TB, cluster string, servers ...raft.ServerID) []byte {
	t.Helper()
	var b bytes.Buffer
	state := State(t)
	meta := &raft.SnapshotMeta{Version: 1, ID: "2-7-1602222343947", Index: 7, Term: 2, Size: int64(len(state))}
	for _, id := range servers {
		meta.Configuration.Servers = append(meta.Configuration.Servers, raft.Server{ID: id})
	}
	if err := archive.WriteFor(cluster, &b, meta, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Agent serves /v1/snapshot and /v1/agent/self.
type Agent struct {
	t       *testing.T
	Archive []byte // Archive if nil
	Length  string // the Content-Length header, if it is to be wrong
	Version string
	Err     string // the text of an error 500 for /v1/snapshot, if not empty

	// What it has received.
	Requests []string // method and URL
	Token    string   // of the last request
	Restored []byte
}

// ServeHTTP implements http.Handler.
func (f *Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.Requests = append(f.Requests, r.Method+" "+r.URL.String())
	f.Token = r.Header.Get("X-Consul-Token")
	switch {
	case r.URL.Path == "/v1/agent/self":
		body := map[string]map[string]string{"Config": {"Version": f.Version, "Datacenter": "dc1"}}
		if err := json.NewEncoder(w).Encode(body); err != nil {
			f.t.Error(err)
		}
	case f.Err != "":
		http.Error(w, f.Err, http.StatusInternalServerError)
	case r.Method == http.MethodGet:
		w.Header().Set("X-Consul-Index", "7")
		w.Header().Set("X-Consul-LastContact", "0")
		w.Header().Set("X-Consul-KnownLeader", "true")
		if f.Length != "" {
			w.Header().Set("Content-Length", f.Length)
		}
		w.Write(f.Archive) //nolint:errcheck // the client reports a failure
	default:
		var b bytes.Buffer
		if _, err := b.ReadFrom(r.Body); err != nil {
			f.t.Error(err)
		}
		f.Restored = b.Bytes()
	}
}

// Serve starts the agent, and returns a function that runs a command against it.
func (f *Agent) Serve(t *testing.T) (run func(create func(cli.UI) cli.Command, args ...string) (stdout, stderr string, status int)) {
	t.Helper()
	f.t = t
	if f.Archive == nil {
		f.Archive = Archive(t)
	}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	t.Setenv("CONSUL_HTTP_ADDR", server.URL)
	return func(create func(cli.UI) cli.Command, args ...string) (string, string, int) {
		ui := hcli.NewMockUi()
		status := create(ui).Run(args)
		return ui.OutputWriter.String(), ui.ErrorWriter.String(), status
	}
}

// Files returns the names of the files in a directory, separated by spaces.
func Files(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}
