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
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
)

// TestSnapshotAgentOnce saves single snapshots, as cron does.
func TestSnapshotAgentOnce(t *testing.T) {
	dir := t.TempDir()
	f := &snapshottest.Agent{}
	run := f.Serve(t)
	settings := filepath.Join(t.TempDir(), "a.hcl")
	text := "snapshot_agent {\n token = \"secret\"\n snapshot {\n  interval = \"0s\"\n  retain = 9\n  stale = true\n }\n}"
	if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		out, errs, status := run(newSnapshotAgentCommand, "-config-file="+settings, "-retain=2", "-local-path="+dir)
		if out != "" || status != 0 || !strings.Contains(errs, "[INFO]  Saved snapshot 1") {
			t.Fatalf("snapshot agent = %d, %q, %q", status, out, errs)
		}
	}
	if f.Requests[0] != "GET /v1/snapshot?stale=" || f.Token != "secret" {
		t.Errorf("request %s with the token %q", f.Requests[0], f.Token)
	}
	kept := snapshottest.Files(t, dir)
	if !regexp.MustCompile(`^consul-\d{19}-dc1-3f9a61c07be2\.snap consul-\d{19}-dc1-3f9a61c07be2\.snap$`).MatchString(kept) {
		t.Errorf("the directory has %s", kept)
	}
	f.Archive = f.Archive[:100]
	_, errs, status := run(newSnapshotAgentCommand, "-interval=0", "-retain=1", "-local-path="+dir)
	if status != 1 || !strings.Contains(errs, "[ERROR] Failed to save a snapshot: ") || !strings.Contains(errs, "the archive is truncated") {
		t.Errorf("with half an archive: %d, %q", status, errs)
	}
	if now := snapshottest.Files(t, dir); now != kept {
		t.Errorf("after a failure the directory has %s, want %s", now, kept)
	}
}

func TestSnapshotAgentRefuses(t *testing.T) {
	run := (&snapshottest.Agent{}).Serve(t)
	file := filepath.Join(t.TempDir(), "a.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"-retain=-1":              "-retain and -max-failures cannot be negative",
		"-interval=-1s":           "-interval and -deregister-after cannot be negative",
		"-lock-key=":              "-lock-key cannot be empty",
		"-datacenter=dc2":         "-datacenter needs -interval=0",
		"-log-level=loud":         `invalid -log-level "loud"`,
		"-local-path=" + file:     "-local-path must be an existing directory: " + file + " is not a directory",
		"-aws-s3-bucket=b":        "missing bucket region",
		"-aws-role-arn=a":         "no flag -aws-role-arn: the snapshot agent assumes only the role of an AWS profile",
		"-google-bucket=b":        "no flag -google-bucket: this storage is not supported",
		"-login-auth-method=k8s":  "-login-auth-method needs -login-bearer-token-file",
		"-config-file=" + file:    "no configuration file has a snapshot_agent block",
		"-config-dir=/no/such/it": "configuration /no/such/it cannot be read",
	} {
		if _, errs, status := run(newSnapshotAgentCommand, args); status != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: %d, %q; want %q", args, status, errs, want)
		}
	}
}

// TestSnapshotAgentLeads runs the daemon until it has reported to its service, and ends it with a signal.
func TestSnapshotAgentLeads(t *testing.T) {
	tests := map[string]struct {
		archive    []byte
		last       string // the report that ends the test
		log, files string // patterns
	}{
		"saves": {
			archive: snapshottest.Archive(t), last: `"Status":"passing","Output":"the latest archive was saved at `,
			log:   `Snapshot agent running\n.*Waiting to obtain leadership\.\.\.\n.*Obtained leadership\n.*Saved snapshot \d+: index=0 bytes=\d+ object=\S+\n.*Snapshot agent stopped\n$`,
			files: `^consul-\d+-dc1-3f9a61c07be2\.snap$`,
		},
		"fails": {
			last:  `"Status":"warning","Output":"1 failures in a row, there is no archive yet: `,
			log:   `Obtained leadership\n.*Failed to save a snapshot: .*\n.*Giving up leadership.*: failures=1\n.*Snapshot agent stopped\n$`,
			files: `^$`,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			lock := &clitest.LockAgent{Closed: make(chan struct{})}
			var held atomic.Bool
			stop := clitest.SignalSelfOnce(t, syscall.SIGTERM)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/v1/snapshot":
					w.Write(tt.archive) //nolint:errcheck // the client reports a failure
					return
				case r.Method == http.MethodGet && held.Load() && r.URL.Query().Get("index") == "":
					w.Header().Set("X-Consul-Index", "5")
					fmt.Fprintf(w, `[{"Key": "consul-snapshot/lock", "Flags": %d, "Session": "s1", "ModifyIndex": 5}]`, uint64(api.LockFlagValue))
					return
				case r.URL.Query().Has("acquire"):
					held.Store(true)
				}
				if strings.HasPrefix(r.URL.Path, "/v1/agent/check/update/") {
					body, err := io.ReadAll(r.Body)
					if err != nil {
						t.Error(err)
					}
					if bytes.Contains(body, []byte(tt.last)) {
						stop()
					}
				}
				lock.ServeHTTP(w, r)
			}))
			defer server.Close()
			defer close(lock.Closed)
			dir := t.TempDir()
			var stdout, stderr bytes.Buffer
			status := Commands.Run([]string{"snapshot", "agent", "-http-addr=" + server.URL, "-local-path=" + dir, "-max-failures=1"}, &stdout, &stderr)
			if status != 0 || stdout.Len() != 0 || !regexp.MustCompile(tt.log).MatchString(stderr.String()) {
				t.Errorf("exit status %d, output %q, log\n%s", status, &stdout, &stderr)
			}
			if got := snapshottest.Files(t, dir); !regexp.MustCompile(tt.files).MatchString(got) {
				t.Errorf("the directory has %q", got)
			}
			lock.Mu.Lock()
			defer lock.Mu.Unlock()
			for _, want := range []string{"/v1/kv/consul-snapshot/lock?", "/v1/session/destroy/s1?", "/v1/agent/service/deregister/consul-snapshot"} {
				if !slices.ContainsFunc(lock.Changes, func(c string) bool { return strings.HasPrefix(c, want) }) {
					t.Errorf("no request %s among %q", want, lock.Changes)
				}
			}
		})
	}
}

// TestSnapshotAgentStops ends the daemon while its agent accepts requests and answers none.
func TestSnapshotAgentStops(t *testing.T) {
	stop := clitest.SignalSelfOnce(t, syscall.SIGTERM)
	closed := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/session/create" {
			stop()
		}
		<-closed
	}))
	defer server.Close()
	defer close(closed)
	var stdout, stderr bytes.Buffer
	status := Commands.Run([]string{"snapshot", "agent", "-http-addr=" + server.URL, "-local-path=" + t.TempDir(), "-service="}, &stdout, &stderr)
	if status != 0 || !strings.HasSuffix(stderr.String(), "Snapshot agent stopped\n") {
		t.Errorf("exit status %d, log\n%s", status, &stderr)
	}
}

func TestSnapshotAgentEmptyValues(t *testing.T) {
	run := (&snapshottest.Agent{}).Serve(t)
	for args, want := range map[string]struct {
		status int
		first  string // part of the first line
	}{
		"":                              {0, "Saved snapshot"},
		"-service=":                     {0, "Saved snapshot"},
		"-aws-s3-bucket=":               {1, "bucket name is empty"},
		"-aws-s3-region=r":              {1, "bucket name is empty"},
		"-aws-s3-bucket= -local-path=.": {0, "WARNING: the S3 bucket name is empty"},
		"-datacenter=":                  {0, "WARNING: -datacenter is empty"},
		"-local-path=":                  {1, "must be an existing directory"},
		"-config-file=":                 {1, "configuration"},
		"-config-dir=":                  {1, "configuration"},
	} {
		t.Chdir(t.TempDir())
		_, errs, status := run(newSnapshotAgentCommand, strings.Fields("-interval=0 "+args)...)
		first, _, _ := strings.Cut(errs, "\n")
		if files := snapshottest.Files(t, "."); status != want.status || !strings.Contains(first, want.first) || (files == "") != (status == 1) {
			t.Errorf("%s: %d, %q, files %q; want %v", args, status, errs, files, want)
		}
	}
}

func TestSnapshotAgentFileWithoutBucket(t *testing.T) {
	run := (&snapshottest.Agent{}).Serve(t)
	for settings, want := range map[string]struct {
		status int
		warns  bool
	}{
		`aws_storage{s3_region="r"}`:                                      {1, false},
		`aws_storage{s3_region="r"} local_storage{path="."}`:              {0, true},
		`aws_storage{s3_bucket="" s3_key_prefix="consul-snapshot"}`:       {0, false},
		`aws_storage{s3_bucket="" s3_key_prefix=""}`:                      {0, false},
		`aws_storage{s3_bucket="" s3_key_prefix="prod"}`:                  {1, false},
		`aws_storage{s3_bucket="" s3_region="r"} local_storage{path="."}`: {0, true},
	} {
		t.Chdir(t.TempDir())
		if err := os.WriteFile("s.hcl", []byte("snapshot_agent{"+settings+"}"), 0o600); err != nil {
			t.Fatal(err)
		}
		_, errs, status := run(newSnapshotAgentCommand, "-interval=0", "-config-file=s.hcl")
		if status != want.status || strings.Contains(errs, "WARNING: the S3 bucket") != want.warns {
			t.Errorf("%s: %d, %q; want %v", settings, status, errs, want)
		}
	}
}
