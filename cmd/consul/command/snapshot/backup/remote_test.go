package backup

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/cmd/consul/cloud/s3/s3test"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
)

// toBucket returns the arguments for a snapshot agent that saves to the bucket of a server.
func toBucket(t *testing.T, server *s3test.Server, more ...string) []string {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", s3test.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3test.SecretKey)
	t.Setenv("AWS_SESSION_TOKEN", "")
	t.Setenv(s3EndpointEnv, server.URL)
	return append([]string{"-aws-s3-bucket=" + s3test.Bucket, "-aws-s3-region=" + s3test.Region, "-local-scratch-path=" + t.TempDir()}, more...)
}

// TestSnapshotAgentBucket saves single archives to a bucket that has other objects, too.
func TestSnapshotAgentBucket(t *testing.T) {
	const old1, old2 = "consul-1479360073448728784-dc1-3f9a61c07be2.snap", "consul-1479360073448728785-dc1-3f9a61c07be2.snap"
	others := []string{"consul-1.snap", "consul-snapshot/consul-1.snap", "consul-snapshot/consul-x.snap", "consul-snapshot/x/" + old1, "x/" + old1}
	for name, tt := range map[string]struct {
		args      []string
		old, want []string // keys
	}{
		"retains":     {[]string{"-retain=2"}, []string{"consul-snapshot/" + old1, "consul-snapshot/" + old2}, []string{"consul-snapshot/" + old2, "consul-snapshot/NEW"}},
		"retains_all": {[]string{"-retain=0"}, []string{"consul-snapshot/" + old1}, []string{"consul-snapshot/" + old1, "consul-snapshot/NEW"}},
		"odd_folder":  {[]string{"-retain=1", "-aws-s3-key-prefix=/Büro 1/a+b%20&c/"}, []string{"Büro 1/a+b%20&c/" + old1}, []string{"Büro 1/a+b%20&c/NEW"}},
		"no_folder":   {[]string{"-retain=1", "-aws-s3-key-prefix="}, []string{old1}, []string{"NEW"}},
		"static":      {[]string{"-retain=1", "-aws-s3-static-snapshot-name=a/b.snap"}, []string{"a/b.snap", "a/" + old1}, []string{"a/b.snap", "a/" + old1}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &snapshottest.Agent{}
			run := f.Serve(t)
			server := s3test.Start(t)
			for _, key := range append(slices.Clone(others), tt.old...) {
				server.Set(key, []byte("old"))
			}
			_, errs, status := run(newSnapshotAgentCommand, toBucket(t, server, append(tt.args, "-interval=0")...)...)
			if status != 0 || !regexp.MustCompile(`Saved snapshot \d+: index=7 bytes=\d+ object="?s3://backups/`).MatchString(errs) {
				t.Fatalf("exit status %d, log\n%s", status, errs)
			}
			var got []string
			for _, key := range server.Keys() {
				if slices.Contains(others, key) {
					continue
				}
				if data, _ := server.Get(key); bytes.Equal(data, f.Archive) {
					key = regexp.MustCompile(`consul-\d{19}-dc1-3f9a61c07be2\.snap$`).ReplaceAllString(key, "NEW")
				}
				got = append(got, key)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("the bucket has %q, want %q", got, tt.want)
			}
			if kept := len(server.Keys()) - len(got); kept != len(others) {
				t.Errorf("of %d other objects %d are left", len(others), kept)
			}
		})
	}
}

// TestSnapshotAgentBucketFails checks what is left of an archive that cannot be verified, the exit status, and the metrics.
func TestSnapshotAgentBucketFails(t *testing.T) {
	run := (&snapshottest.Agent{}).Serve(t)
	server := s3test.Start(t)
	server.Set("consul-snapshot/consul-1479360073448728784-dc1-3f9a61c07be2.snap", nil)
	var refused atomic.Value
	refused.Store(http.MethodPut)
	server.Intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != refused.Load() || r.URL.Query().Has("list-type") {
			return false
		}
		io.Copy(io.Discard, r.Body) //nolint:errcheck // the client reads the answer then
		s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "no "+s3test.SecretKey)
		return true
	}
	metrics := filepath.Join(t.TempDir(), "consul.prom")
	args := toBucket(t, server, "-interval=0", "-metrics-file="+metrics)
	measured := func(want string) {
		t.Helper()
		text, err := os.ReadFile(metrics)
		if err != nil || !regexp.MustCompile(want).Match(text) {
			t.Errorf("metrics %v\n%s\nwant %s", err, text, want)
		}
	}
	for method, want := range map[string]string{
		http.MethodPut: "[ERROR] Failed to save a snapshot: error=\"write s3://backups/", http.MethodGet: "[ERROR] Failed to save a snapshot: error=\"read back s3://backups/",
	} {
		refused.Store(method)
		_, errs, status := run(newSnapshotAgentCommand, args...)
		if status != 1 || !strings.Contains(errs, want) || !strings.Contains(errs, "allow the credentials s3:PutObject") || strings.Contains(errs, s3test.SecretKey) {
			t.Errorf("%s refused: exit status %d, log\n%s", method, status, errs)
		}
		if keys := server.Keys(); len(keys) != 1 {
			t.Errorf("%s refused: the bucket has %q", method, keys)
		}
		measured(`(?s)_failures 1\n.*_newest_archive_timestamp_seconds 1\.479360073448e\+09\n`)
	}
	refused.Store("")
	if _, errs, status := run(newSnapshotAgentCommand, args...); status != 0 {
		t.Errorf("exit status %d, log\n%s", status, errs)
	}
	measured(`(?s)_failures 0\n.*_leader 0\n.*_newest_archive_bytes \d+\n`)
	if left := snapshottest.Files(t, strings.TrimPrefix(args[2], "-local-scratch-path=")); left != "" {
		t.Errorf("the scratch directory has %s", left)
	}
}

// TestSnapshotAgentLosesLeadership takes the lock away while an archive is being uploaded.
func TestSnapshotAgentLosesLeadership(t *testing.T) {
	lock := &clitest.LockAgent{Closed: make(chan struct{})}
	lost := make(chan struct{})
	var held, again atomic.Bool
	stop := clitest.SignalSelfOnce(t, syscall.SIGTERM)
	archive := snapshottest.Archive(t)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		entry := func(session string) {
			w.Header().Set("X-Consul-Index", "5")
			fmt.Fprintf(w, `[{"Key": "consul-snapshot/lock", "Flags": %d, "Session": %q, "ModifyIndex": 5}]`, uint64(api.LockFlagValue), session)
		}
		switch {
		case r.URL.Path == "/v1/snapshot":
			w.Write(archive) //nolint:errcheck // the client reports a failure
			return
		case r.URL.Path == "/v1/session/create" && again.Swap(true):
			stop()
		case r.URL.Query().Has("acquire"):
			held.Store(true)
		case r.Method == http.MethodGet && held.Load() && r.URL.Query().Get("index") == "":
			entry("s1")
			return
		case r.Method == http.MethodGet && held.Load():
			<-lost
			entry("")
			return
		}
		lock.ServeHTTP(w, r)
	}))
	defer agent.Close()
	defer close(lock.Closed)
	server := s3test.Start(t)
	server.Intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut {
			return false
		}
		io.Copy(io.Discard, r.Body) //nolint:errcheck // the server notices then that the client goes
		close(lost)
		<-r.Context().Done()
		return true
	}
	var stdout, stderr bytes.Buffer
	status := Commands.Run(append([]string{"snapshot", "agent", "-http-addr=" + agent.URL, "-interval=10ms", "-service="}, toBucket(t, server)...), &stdout, &stderr)
	log := stderr.String()
	if status != 0 || !strings.Contains(log, "Lost leadership\n") || strings.Contains(log, "ERROR") {
		t.Errorf("exit status %d, log\n%s", status, log)
	}
	if keys := server.Keys(); len(keys) > 0 {
		t.Errorf("the bucket has %q", keys)
	}
}
