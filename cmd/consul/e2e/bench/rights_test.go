//go:build bench

package bench

import (
	"flag"
	"fmt"
	"sync"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	benchTokens     = 10000
	benchPolicies   = 20
	benchUsedTokens = 1000 // the clients use these in turns
)

// The difference is a few percent, and single turns differ by more.
var rightsRounds = flag.Int("rights-rounds", 20, "the number of turns for each figure of TestBenchRights")

// TestBenchRights measures what access control costs: the same reads at an agent without it, and at one that denies by
// default and has benchTokens tokens. It asserts nothing; docs/reference/performance.md has the figures.
func TestBenchRights(t *testing.T) {
	open := startForRights(t, "open")
	closed := startForRights(t, "closed", "-hcl", fmt.Sprintf(
		`acl { enabled = true, default_policy = "deny", tokens { initial_management = %[1]q, default = %[1]q, dns = %[2]q } }`, secretOf(benchTokens), secretOf(0)))
	closed.createTokens()
	open.collectGarbage()
	closed.collectGarbage()

	fmt.Printf("\n%-36s %12s %12s %10s %10s\n", "with 1,000 of 10,000 tokens", "no ACLs", "deny", "CPU", "CPU")
	row := func(work string, of func(b *benchmark) speed) {
		defer closed.profileUntil(work)()
		got := mean(*rightsRounds, func() speed { return of(open) }, func() speed { return of(closed) })
		fmt.Printf("%-36s %10s/s %10s/s %7.1f µs %7.1f µs  %+.1f %%\n", work, number(got[0].rate), number(got[1].rate), got[0].cost, got[1].cost, 100*(got[1].cost/got[0].cost-1))
	}
	for _, q := range []struct{ work, path string }{
		{"health/service, 20 instances", "/v1/health/service/web?passing"}, {"catalog/services", "/v1/catalog/services"}, {"KV GET", "/v1/kv/bench/key"},
	} {
		row(q.work, func(b *benchmark) speed {
			return drive(t, b.agent.Pid(), benchReaders, overHTTP(t, b.agent.HTTPAddr, gettingWithTokens(q.path, 1)))
		})
	}
	row("health/service, a token per client", func(b *benchmark) speed {
		return drive(t, b.agent.Pid(), benchReaders, overHTTP(t, b.agent.HTTPAddr, gettingWithTokens("/v1/health/service/web?passing", 0)))
	})
	packet, _ := question(t, closed.agent.DNSAddr, "web.service.consul.", dns.TypeA, 20)
	row("DNS A, 20 instances", func(b *benchmark) speed {
		return drive(t, b.agent.Pid(), benchReaders, overDNS(t, b.agent.DNSAddr, packet))
	})
	fmt.Printf("%-36s %8.0f MiB %8.0f MiB\n", "resident", open.memory(), closed.memory())
	for _, b := range []*benchmark{open, closed} {
		b.watch()
		b.agent.Kill()
	}
}

func startForRights(t *testing.T, name string, args ...string) *benchmark {
	b := &benchmark{t: t, tokens: benchUsedTokens}
	b.agent = startServer(t, agenttest.Options{Name: name}, append(args, "-hcl", `telemetry { prometheus_retention_time = "24h" }`)...)
	b.fill()
	return b
}

// secretOf returns the secret of a token by its number.
func secretOf(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// createTokens creates the tokens. Each has one of the policies, which all allow the reads of the benchmark.
func (b *benchmark) createTokens() {
	client := b.agent.Client()
	for i := range benchPolicies {
		rules := fmt.Sprintf(`node_prefix "" { policy = "read" }
			service_prefix "" { policy = "read" }
			key_prefix "bench/" { policy = "read" }
			key "own/%d" { policy = "write" }`, i)
		if _, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: fmt.Sprint("policy-", i), Rules: rules}, nil); err != nil {
			b.t.Fatal(err)
		}
	}
	const creators = 32
	var all sync.WaitGroup
	for c := range creators {
		all.Go(func() {
			for i := c; i < benchTokens; i += creators {
				token := &api.ACLToken{SecretID: secretOf(i), Policies: []*api.ACLTokenPolicyLink{{Name: fmt.Sprint("policy-", i%benchPolicies)}}}
				if _, _, err := client.ACL().TokenCreate(token, nil); err != nil {
					b.t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// gettingWithTokens is getting with a token whose number increases by step for each request. Each client starts with its own.
func gettingWithTokens(path string, step int) func(int) func([]byte) []byte {
	return func(client int) func([]byte) []byte {
		n := client
		return func(buf []byte) []byte {
			n += step
			return fmt.Appendf(buf, "GET %s HTTP/1.1\r\nHost: bench\r\nX-Consul-Token: %s\r\n\r\n", path, secretOf(n%benchUsedTokens))
		}
	}
}
