//go:build bench

package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	occasionalToken = 21 // for secretOf
	http2Conns      = 4  // they share benchReaders streams
	urlsPerConn     = 20_000
)

// TestSideBySideSecure compares the cluster that the README recommends with a hardened Consul. Applications use plain HTTP to their client
// agent, or HTTP/2 to a server, as Consul's Go client does. A second token reads once a second.
func TestSideBySideSecure(t *testing.T) {
	start := func(t *testing.T, binary, certs string) (h *hardened) {
		if binary == *agenttest.ConsulBinary {
			h = startHardened(t, binary, certs)
		} else {
			h = startSecure(t, binary)
		}
		h.readOccasionally(t)
		return h
	}
	compareClusters(t, start, []workload{kvGet, health, kvPut}, []place{{"client", plainHTTP, 1}, {"server", http2, 0}})
}

// startSecure starts a server with -secure and a client agent with a join token. Only their ports and log levels are not the defaults.
func startSecure(t *testing.T, binary string) *hardened {
	port, ports := agenttest.FreePort(t), agenttest.Ports{SerfWAN: agenttest.Default, RPC: agenttest.Default}
	server := agenttest.Start(t, agenttest.Options{Name: "server", Binary: binary, Ports: ports, Args: agenttest.Bootstrap(
		"-secure", "-log-level", "warn", "-hcl", fmt.Sprintf("ports { https = %d, grpc_tls = -1 }", port))})
	tokenFile := filepath.Join(server.DataDir, "secure", "management.token")
	secret, err := os.ReadFile(tokenFile)
	check(t, err)
	server.SetManagementToken(strings.TrimSpace(string(secret)))
	server.AwaitRegistered(1)
	h := &hardened{agents: []*agenttest.Agent{server}, https: []string{fmt.Sprint("127.0.0.1:", port)}}
	h.fill(t)
	joinToken, err := exec.Command("consul", "join-token", "create", "-http-addr", server.HTTPAddr, "-token-file", tokenFile).Output()
	check(t, err)
	args := []string{"-join-token-file", tempFile(t, string(joinToken)), "-log-level", "warn"}
	if binary != *agenttest.Binary {
		args = append(args, "-hcl", "limits { rpc_rate = -1 }") // 0.5.0 would reject most requests
	}
	client := agenttest.Start(t, agenttest.Options{Name: "client", Binary: binary, Ports: ports, Args: args})
	client.AwaitLeader()
	h.agents = append(h.agents, client)
	return h
}

// readOccasionally makes a second token read a key through the client agent once a second, until the test ends.
func (h *hardened) readOccasionally(t *testing.T) {
	_, _, err := h.agents[0].Manager().ACL().TokenCreate(&api.ACLToken{
		SecretID: secretOf(occasionalToken), Policies: []*api.ACLTokenPolicyLink{{Name: "app"}},
	}, nil)
	check(t, err)
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; {
			options := &api.QueryOptions{Token: secretOf(occasionalToken)}
			if _, _, err := h.agents[1].Client().KV().Get("app/1", options.WithContext(ctx)); err != nil && ctx.Err() == nil {
				t.Errorf("the second token's read: %v", err)
			}
			pause, cancel := context.WithTimeout(ctx, time.Second)
			<-pause.Done()
			cancel()
		}
	})
}

var h2loadSucceeded = regexp.MustCompile(`status codes: ([1-9]\d*) 2xx, 0 3xx, 0 4xx, 0 5xx`)

// loadHTTP2 requests random keys or services for one turn. Each connection has its own h2load, because the connections of one would
// request the same URLs in step. With timed, it also logs each request for the p99.
func (w workload) loadHTTP2(t *testing.T, s *side, seconds int, timed bool) turn {
	dir := t.TempDir()
	var loads []*exec.Cmd
	for i := range http2Conns {
		args := []string{"-c1", fmt.Sprint("-m", benchReaders/http2Conns), fmt.Sprint("-D", seconds), "-i", tempFile(t, w.randomURLs(s)),
			"-H", "X-Consul-Token: " + secretOf(serviceToken)}
		if w.method == "PUT" {
			args = append(args, "-H", ":method: PUT", "-d", tempFile(t, strings.Repeat("0", writeValue)))
		}
		if timed {
			args = append(args, "--log-file", filepath.Join(dir, fmt.Sprint(i)))
		}
		loads = append(loads, exec.Command("h2load", args...))
	}
	before, succeeded := cpuTime(s.pids), make([]float64, len(loads))
	concurrently(t, len(loads), func(i int) (err error) {
		out, err := loads[i].CombinedOutput()
		found := h2loadSucceeded.FindSubmatch(out)
		if err != nil || found == nil || !strings.Contains(string(out), " 0 failed, 0 errored") {
			return fmt.Errorf("h2load: requests failed (%w):\n%s", err, out)
		}
		succeeded[i], err = strconv.ParseFloat(string(found[1]), 64)
		return err
	})
	used, n := cpuTime(s.pids)-before, 0.0
	for _, count := range succeeded {
		n += count
	}
	got := turn{rate: n / float64(seconds), cpu: float64(used.Microseconds()) / n}
	if timed {
		got.p99 = rankOf(loggedLatencies(t, dir), 0.99)
	}
	return got
}

// randomURLs returns a list for h2load. It sends the same body each time, so writes differ in their flags.
func (w workload) randomURLs(s *side) string {
	var urls strings.Builder
	for range urlsPerConn {
		urls.WriteString(s.url + strings.Replace(w.path, "#", strconv.Itoa(rand.N(w.names**sideScale)), 1))
		if w.method == "PUT" {
			fmt.Fprint(&urls, "?flags=", rand.Uint32())
		}
		urls.WriteByte('\n')
	}
	return urls.String()
}

// loggedLatencies returns the durations in h2load's logs, in ms.
func loggedLatencies(t *testing.T, dir string) (all []float64) {
	for i := range http2Conns {
		log, err := os.ReadFile(filepath.Join(dir, fmt.Sprint(i)))
		check(t, err)
		for line := range strings.Lines(string(log)) {
			micros, err := strconv.ParseFloat(strings.Fields(line)[2], 64)
			check(t, err)
			all = append(all, micros/1000)
		}
	}
	return all
}
