package backup

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages"
)

// TestSnapshotAgentLogin saves an archive with the token of a login.
func TestSnapshotAgentLogin(t *testing.T) {
	archive := snapshottest.Archive(t)
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		requests = append(requests, strings.TrimSpace(r.URL.Path+" "+r.Header.Get("X-Consul-Token")+" "+string(body)))
		if r.URL.Path == "/v1/acl/login" {
			io.WriteString(w, `{"SecretID": "t1"}`) //nolint:errcheck // the client reports a failure
			return
		}
		w.Write(archive) //nolint:errcheck // as above
	}))
	defer server.Close()
	bearer := filepath.Join(t.TempDir(), "jwt")
	if err := os.WriteFile(bearer, []byte("b1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONSUL_HTTP_ADDR", server.URL)
	t.Setenv("CONSUL_HTTP_TOKEN", "other")
	var stderr strings.Builder
	status := Commands.Run([]string{
		"snapshot", "agent", "-interval=0", "-local-path=" + t.TempDir(), "-login-auth-method=k8s", "-login-bearer-token-file=" + bearer, "-login-meta=a=b", "-login-meta=c=d",
	}, io.Discard, &stderr)
	want := []string{`/v1/acl/login  {"AuthMethod":"k8s","BearerToken":"b1","Meta":{"a":"b","c":"d"}}`, "/v1/snapshot t1", "/v1/snapshot/stored t1", "/v1/acl/logout t1"}
	if status != 0 || !slices.Equal(requests, want) {
		t.Errorf("exit status %d, log %s, requests\n%s", status, &stderr, strings.Join(requests, "\n"))
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestLoginTransport checks when it logs in again.
func TestLoginTransport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logins, answer := 0, ""
		refused := errors.New("refused")
		transport := &loginTransport{
			next: roundTrip(func(r *http.Request) (*http.Response, error) {
				response := httptest.NewRecorder()
				if answer != "" {
					response.WriteHeader(http.StatusForbidden)
				}
				io.WriteString(response, answer+r.Header.Get("X-Consul-Token")) //nolint:errcheck // a buffer
				return response.Result(), nil
			}),
			login: func(context.Context) (*api.ACLToken, error) {
				if logins++; logins > 3 {
					return nil, refused
				}
				end := time.Now().Add(time.Hour)
				return &api.ACLToken{SecretID: strconv.Itoa(logins), ExpirationTime: &end}, nil
			},
		}
		ask := func(want string) {
			t.Helper()
			response, err := transport.RoundTrip(httptest.NewRequest(http.MethodGet, "/", nil))
			if err != nil {
				if !errors.Is(err, refused) || want != "" {
					t.Errorf("%v, want %q", err, want)
				}
				return
			}
			if text, err := io.ReadAll(response.Body); err != nil || string(text) != want {
				t.Errorf("%q, %v, want %q", text, err, want)
			}
		}
		ask("1")
		time.Sleep(29 * time.Minute)
		ask("1")
		time.Sleep(2 * time.Minute) // half of its time is over
		ask("2")
		answer = "Permission denied "
		ask("Permission denied 2")
		answer = "ACL not found "
		ask("ACL not found 2")
		answer = ""
		ask("3")
		time.Sleep(time.Hour)
		ask("")
	})
}

type entries []*messages.LogEntry

func (e *entries) WriteEntry(entry *messages.LogEntry) error {
	*e = append(*e, entry)
	return nil
}

func TestSyslogSink(t *testing.T) {
	var got entries
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	log.RegisterSink(&syslogSink{w: &got, least: hclog.Info})
	log.Debug("no")
	log.Warn("yes", "error", errors.New("a\x1b"))
	if len(got) != 1 || got[0].Text != "yes" || got[0].Level != messages.LogLevel(syslogLevels[hclog.Warn]) || got[0].Fields[0].String != `a\x1b` {
		t.Errorf("entries %+v", got)
	}
}
