package platforms

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/wire"
)

// check is a check's definition. The client's type lacks OSService.
type check struct {
	CheckID, Status, Interval, Timeout, TTL    string   `json:",omitempty"`
	HTTP, TCP, UDP, GRPC, H2PING               string   `json:",omitempty"`
	AliasService, DockerContainerID, OSService string   `json:",omitempty"`
	Args                                       []string `json:",omitempty"`
	H2PingUseTLS, TLSSkipVerify                bool     `json:",omitempty"`
}

// checkCase is a check that must pass and one of the same type that must fail.
type checkCase [2]check

var caseStatuses = [2]string{api.HealthPassing, api.HealthCritical}

func TestChecks(t *testing.T) {
	t.Parallel()
	web := serveHTTP(t)
	a := startServer(t, "DOCKER_HOST=tcp://"+web, "PATH="+fakeSystemctl(t)+string(os.PathListSeparator)+os.Getenv("PATH"))
	agent, cases := a.Client().Agent(), checkCases(t, web)
	for _, kind := range wire.CheckTypes() {
		pair, ok := cases[kind]
		if !ok {
			t.Fatalf("add the check type %s to checkCases", kind)
		}
		for i, check := range pair {
			check.CheckID, check.Status = kind+"-"+caseStatuses[i], api.HealthWarning // only a result can change the status
			if kind != "ttl" && kind != "alias" {
				check.Interval, check.Timeout = "1s", "20s"
			}
			definition, err := json.Marshal(check)
			agenttest.Check(t, err)
			put(t, a, "agent/service/register", fmt.Sprintf(`{"Name": %q, "Check": %s}`, check.CheckID, definition))
		}
	}
	agenttest.Check(t, agent.UpdateTTL("ttl-passing", "", api.HealthPassing))
	agenttest.Retry(t, "wrong results", func() error {
		checks, err := agent.Checks()
		agenttest.Check(t, err)
		if len(checks) != 2*len(cases) {
			t.Fatalf("got %d checks, want %d", len(checks), 2*len(cases))
		}
		for id, check := range checks {
			if id != check.Type+"-"+check.Status {
				err = errors.Join(err, fmt.Errorf("%s check %s is %s: %s", check.Type, id, check.Status, check.Output))
			}
		}
		return err
	})
}

func checkCases(t *testing.T, web string) map[string]checkCase {
	t.Helper()
	rpc, closed := serveGRPC(t), fmt.Sprint("127.0.0.1:", agenttest.FreePort(t))
	shell, option := "sh", "-c"
	if filepath.Ext(*agenttest.Binary) == ".exe" {
		shell, option = "cmd.exe", "/c"
	}
	closedUDP, stopped := closed, "no-such-service"
	if *wine {
		t.Log("not tested: a UDP check of a closed port. Wine 8 does not fail a read if the rejection has arrived before it")
		closedUDP, stopped = "127.0.0.1:65536", "Spooler"
	}
	return map[string]checkCase{
		"http":       {{HTTP: "http://" + web + "/health"}, {HTTP: "http://" + web + "/missing"}},
		"tcp":        {{TCP: web}, {TCP: closed}},
		"udp":        {{UDP: serveUDP(t)}, {UDP: closedUDP}},
		"grpc":       {{GRPC: rpc}, {GRPC: rpc + "/missing"}},
		"h2ping":     {{H2PING: serveHTTP2(t), H2PingUseTLS: true, TLSSkipVerify: true}, {H2PING: closed}},
		"ttl":        {{TTL: "1h"}, {TTL: "1s"}},
		"alias":      {{AliasService: "tcp-passing"}, {AliasService: "tcp-critical"}},
		"script":     {{Args: []string{shell, option, "exit 0"}}, {Args: []string{shell, option, "exit 2"}}},
		"docker":     {{DockerContainerID: "0", Args: []string{"check"}}, {DockerContainerID: "2", Args: []string{"check"}}},
		"os_service": {{OSService: "EventLog"}, {OSService: stopped}},
	}
}

// fakeSystemctl returns a directory with a systemctl for which only EventLog is active. Windows always runs a service with that name.
func fakeSystemctl(t *testing.T) string {
	t.Helper()
	dir, script := tempDir(t), "#!/bin/sh\n[ \"$3\" = EventLog ] && echo active || echo inactive\n"
	agenttest.Check(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte(script), 0o700))
	return dir
}

// serveHTTP serves /health, and a Docker API in which a container's name is the exit code of its commands.
func serveHTTP(t *testing.T) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/containers/{code}/exec", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"Id": %q}`, r.PathValue("code"))
	})
	mux.HandleFunc("/exec/{code}/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"ExitCode": %s}`, r.PathValue("code"))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func serveHTTP2(t *testing.T) string {
	t.Helper()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func serveGRPC(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	agenttest.Check(t, err)
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(ln) //nolint:errcheck // the check reports a failure
	t.Cleanup(server.Stop)
	return ln.Addr().String()
}

// serveUDP replies with more bytes than the check reads, which is an error on Windows.
func serveUDP(t *testing.T) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	agenttest.Check(t, err)
	t.Cleanup(func() { conn.Close() })
	go func() {
		buf := make([]byte, 5000)
		for {
			_, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(buf, from)
		}
	}()
	return conn.LocalAddr().String()
}
