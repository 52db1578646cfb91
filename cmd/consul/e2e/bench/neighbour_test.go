//go:build bench

package bench

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	neighbourBinaries = flag.String("neighbour-binaries", "", "other builds for the TestNeighbour benchmarks, separated by commas")
	neighbourFloods   = flag.String("neighbour-floods", "writes reads streams"+strings.Repeat(",none,writes reads streams", 2), "the floods of TestNeighbourFlood")
	neighbourRounds   = flag.Int("neighbour-rounds", 10, "the number of turns for each figure of TestNeighbourIdle")
	neighbourFor      = flag.Duration("neighbour-for", 25*time.Second, "the duration of each flood; a session expires after 20s")
)

// The numbers of the tokens, for secretOf.
const (
	operatorToken = iota + 10
	noisyToken
	quietToken
)

const quietSessions = 20

// sharedServer is a server with HTTPS, default deny, and the data of two teams.
type sharedServer struct {
	t           *testing.T
	name, https string
	agent       *agenttest.Agent
}

// createCertificates returns a directory with a CA, and certificates for a server and a client agent.
func createCertificates(t *testing.T) string {
	dir := t.TempDir()
	for _, args := range []string{"tls ca create", "tls cert create -server", "tls cert create -client"} {
		cmd := exec.Command("consul", strings.Fields(args)...)
		cmd.Dir = dir
		check(t, cmd.Run())
	}
	return dir
}

// certificateOf returns the path of a role's certificate and key, without the suffixes .pem and -key.pem.
func certificateOf(dir, role string) string { return filepath.Join(dir, "dc1-"+role+"-consul-0") }

func startSharedServers(t *testing.T) (all []*sharedServer) {
	dir := createCertificates(t)
	for i, binary := range append([]string{*agenttest.Binary}, strings.FieldsFunc(*neighbourBinaries, func(c rune) bool { return c == ',' })...) {
		port := agenttest.FreePort(t)
		s := &sharedServer{t: t, name: filepath.Base(binary), https: fmt.Sprint("127.0.0.1:", port)}
		if i == 0 {
			s.name = "this build"
		}
		s.agent = agenttest.Start(t, agenttest.Options{Binary: binary, Args: agenttest.Bootstrap("-log-level", "warn", "-hcl", fmt.Sprintf(`
			enable_debug = true
			ports { https = %d, grpc_tls = -1 }
			tls { https { cert_file = "%[2]s.pem", key_file = "%[2]s-key.pem" } }
			acl { enabled = true, default_policy = "deny", tokens { initial_management = %[3]q, default = %[3]q } }`,
			port, certificateOf(dir, "server"), secretOf(operatorToken)))})
		s.agent.AwaitRegistered(1)
		s.addTeam("noisy", noisyToken)
		s.addTeam("quiet", quietToken)
		all = append(all, s)
	}
	return all
}

func (s *sharedServer) addTeam(name string, token int) {
	acls := s.agent.Client().ACL()
	_, _, err := acls.PolicyCreate(&api.ACLPolicy{Name: name, Rules: fmt.Sprintf(`key_prefix %[1]q { policy = "write" }
		service_prefix %[1]q { policy = "write" }
		node "host" { policy = "write" }
		session_prefix "" { policy = "write" }`, name)}, nil)
	check(s.t, err)
	_, _, err = acls.TokenCreate(&api.ACLToken{SecretID: secretOf(token), Description: name, Policies: []*api.ACLTokenPolicyLink{{Name: name}}}, nil)
	check(s.t, err)
	c := s.dial(token)
	defer c.Close()
	for i := range 1000 {
		check(s.t, c.do("PUT", fmt.Sprintf("kv/%s/tree/%d", name, i), strings.Repeat("x", 1<<10)))
		check(s.t, c.register(fmt.Sprint(name, i%200), i))
	}
}

func (s *sharedServer) dial(token int) *tlsClient {
	c, err := dialTLS(s.https, secretOf(token))
	check(s.t, err)
	return c
}

// quietRequests lists the requests of the quiet token.
var quietRequests = []struct {
	name string
	send func(*tlsClient) error
}{
	{"KV GET", func(c *tlsClient) error { return c.do("GET", fmt.Sprint("kv/quiet/tree/", rand.IntN(1000)), "") }},
	{"health", func(c *tlsClient) error { return c.do("GET", fmt.Sprint("health/service/quiet", rand.IntN(200)), "") }},
	{"KV PUT", func(c *tlsClient) error { return c.putRandom("quiet/small/", 100) }},
}

// TestNeighbourFlood measures one token's latency while another floods the server. docs/reference/performance.md has the figures.
func TestNeighbourFlood(t *testing.T) {
	servers := startSharedServers(t)
	for flood := range strings.SplitSeq("none,"+*neighbourFloods, ",") {
		for _, s := range servers {
			stop, lost := s.startFlood(flood), s.holdSessions()
			realtime.Sleep(time.Second) // the warm-up
			latencies := s.measureLatencies()
			fmt.Printf("%-22s %-18s p50/p99 in ms: %s; lost sessions: %d; flood: %.0f/s\n", flood, s.name, latencies, lost(), stop())
		}
	}
	top, problem, _ := servers[0].agent.Consul("operator", "top")
	fmt.Println(top, problem)
}

// startFlood runs the noisy client at the lowest priority, because it stands for another machine. stop returns its request rate.
func (s *sharedServer) startFlood(loads string) (stop func() float64) {
	var out bytes.Buffer
	cmd := exec.Command("chrt", "--idle", "0", os.Args[0])
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), neighbourVariable+"="+s.https+" "+loads), &out, os.Stderr
	in, err := cmd.StdinPipe()
	check(s.t, err)
	check(s.t, cmd.Start())
	began := time.Now()
	return func() float64 {
		in.Close()
		check(s.t, cmd.Wait())
		completed, err := strconv.ParseFloat(strings.TrimSpace(out.String()), 64)
		check(s.t, err)
		return completed / time.Since(began).Seconds()
	}
}

// holdSessions renews sessions as the Go client does. lost destroys them, and returns how many had expired.
func (s *sharedServer) holdSessions() (lost func() int) {
	sessions, opts, done := s.agent.Client().Session(), &api.WriteOptions{Token: secretOf(quietToken)}, make(chan struct{})
	var renewing sync.WaitGroup
	for range quietSessions {
		id, _, err := sessions.Create(&api.SessionEntry{TTL: "10s"}, opts)
		check(s.t, err)
		renewing.Go(func() { _ = sessions.RenewPeriodic("10s", id, opts, done) }) // the list shows a failure
	}
	return func() int {
		left, _, err := sessions.List(nil)
		check(s.t, err)
		close(done)
		renewing.Wait()
		return quietSessions - len(left)
	}
}

func (s *sharedServer) measureLatencies() string {
	results := make([]string, len(quietRequests))
	var all sync.WaitGroup
	for i, request := range quietRequests {
		c := s.dial(quietToken)
		all.Go(func() {
			defer c.Close()
			var ms []float64
			for end := time.Now().Add(*neighbourFor); time.Now().Before(end); {
				realtime.Sleep(rand.N(20 * time.Millisecond)) // about 100 requests a second
				began := time.Now()
				if err := request.send(c); err != nil {
					s.t.Errorf("%s at %s: %v", request.name, s.name, err)
					return
				}
				ms = append(ms, time.Since(began).Seconds()*1000)
			}
			results[i] = fmt.Sprintf("%s %.2f/%.2f", request.name, rankOf(ms, 0.5), rankOf(ms, 0.99))
		})
	}
	all.Wait()
	return strings.Join(results, ", ")
}

// TestNeighbourCost measures the CPU time of one token's requests while no other is active.
func TestNeighbourCost(t *testing.T) {
	servers := startSharedServers(t)
	for _, request := range quietRequests {
		var turns []func() speed
		for _, s := range servers {
			turns = append(turns, func() speed {
				return drive(t, s.agent.Pid(), benchReaders, func(int) (op, func()) {
					c := s.dial(quietToken)
					return func() error { return request.send(c) }, func() { c.Close() }
				})
			})
		}
		mean(5, turns...) // until the server has forgotten the tokens of the set-up
		stop := (&benchmark{t: t, agent: servers[0].agent}).profileUntil(request.name)
		results := mean(*rightsRounds, turns...)
		stop()
		for i, got := range results {
			fmt.Printf("%-8s %-18s %8s/s %6.1f µs\n", request.name, servers[i].name, number(got.rate), got.cost)
		}
	}
}

// TestNeighbourIdle compares a heavy token's rate beside one that sends two requests a second with its rate alone.
func TestNeighbourIdle(t *testing.T) {
	servers := startSharedServers(t)
	largeRead := neighbourLoads["reads"][0].request
	for _, load := range []struct {
		name        string
		connections int
		send        func(*tlsClient) error
	}{
		{"small reads", benchReaders, func(c *tlsClient) error { return c.do("GET", fmt.Sprint("kv/noisy/tree/", rand.IntN(1000)), "") }},
		{"large reads", benchReaders, largeRead},
		{"large reads", 1, largeRead},
		{"writes", benchReaders, func(c *tlsClient) error { return c.putRandom("noisy/small/", 100) }},
	} {
		for _, s := range servers {
			alone := func() speed {
				return drive(t, s.agent.Pid(), load.connections, func(int) (op, func()) {
					c := s.dial(noisyToken)
					return func() error { return load.send(c) }, func() { c.Close() }
				})
			}
			var ms []float64
			got := mean(*neighbourRounds, alone, func() speed {
				defer s.pollSlowly(&ms)()
				return alone()
			})
			fmt.Printf("%-11s on %2d connections, %-18s alone %8s/s, beside the idle token %8s/s (%3.0f%%), whose slowest read took %.1f ms\n",
				load.name, load.connections, s.name, number(got[0].rate), number(got[1].rate), 100*got[1].rate/got[0].rate, slices.Max(ms))
		}
	}
}

// pollSlowly reads a key twice a second with the quiet token, and appends the latencies to ms.
func (s *sharedServer) pollSlowly(ms *[]float64) (stop func()) {
	c, done := s.dial(quietToken), make(chan struct{})
	var polling sync.WaitGroup
	polling.Go(func() {
		defer c.Close()
		const interval = 500 * time.Millisecond
		for next := time.NewTimer(rand.N(interval)); ; next.Reset(interval) {
			select {
			case <-next.C:
			case <-done:
				return
			}
			began := time.Now()
			if err := quietRequests[0].send(c); err != nil {
				s.t.Errorf("the idle token at %s: %v", s.name, err)
			}
			*ms = append(*ms, time.Since(began).Seconds()*1000)
		}
	})
	return func() { close(done); polling.Wait() }
}
