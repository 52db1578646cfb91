package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestDNSZones runs two instances in each of the zones a and b, and in another region's zone c. A client agent in zone a and a server in
// zone b answer queries without interruption while the agents that host the instances crash and return.
func TestDNSZones(t *testing.T) {
	t.Parallel()
	prefer := []string{"-hcl", "dns_config { locality_aware_lookup = true }"}
	server := startInZone(t, "server", "eu", "b", agenttest.Bootstrap(prefer...))
	join := agenttest.RetryJoin([]string{server.LANAddr})
	client := startInZone(t, "client", "eu", "a", slices.Concat(join, prefer))
	a := startInZone(t, "a", "eu", "a", slices.Concat(join, zoneInstances(1)))
	b := startInZone(t, "b", "eu", "b", slices.Concat(join, zoneInstances(2)))
	startInZone(t, "c", "us", "c", slices.Concat(join, zoneInstances(3)))
	server.Await("register all instances", func() bool {
		passing, _, err := server.Client().Health().Service("web", "", true, nil)
		return err == nil && len(passing) == 6
	})
	client.Await("replicate all instances", func() bool {
		return lookUpZones(client, "zone1.") == "aa" && lookUpZones(client, "zone2.") == "bb" && lookUpZones(client, "zone3.") == "cc"
	})

	queryUntil(t, client, "healthy", func() {}, "aa")
	queryUntil(t, server, "healthy, at the server", func() {}, "bb")
	queryUntil(t, client, "one local instance fails", func() { check(t, a.Client().Agent().EnableServiceMaintenance("web-1", "")) }, "abb", "aa")
	queryUntil(t, client, "the instance returns", func() { check(t, a.Client().Agent().DisableServiceMaintenance("web-1")) }, "aa", "abb")
	queryUntil(t, client, "the zone crashes", a.Kill, "bb", "aa")
	queryUntil(t, client, "the region is drained", func() { check(t, b.Client().Agent().EnableNodeMaintenance("")) }, "cc", "bb")
	queryUntil(t, client, "the zone returns", a.Restart, "aa", "cc", "acc")
	queryUntil(t, client, "healthy again", func() { check(t, b.Client().Agent().DisableNodeMaintenance()) }, "aa")
}

func startInZone(t *testing.T, name, region, zone string, args []string) *agenttest.Agent {
	t.Helper()
	locality := fmt.Sprintf("locality { region = %q zone = %q }", region, zone)
	return agenttest.Start(t, agenttest.Options{Name: name, Args: append(args, "-hcl", locality)})
}

// zoneInstances returns the arguments that register two instances. The third byte of their addresses is the zone's number.
func zoneInstances(zone int) (args []string) {
	for i := 1; i <= 2; i++ {
		args = append(args, "-hcl", fmt.Sprintf(`services { name = "web" id = "web-%d" address = "10.0.%d.%[1]d" tags = ["zone%[2]d"] }`, i, zone))
	}
	return args
}

// lookUpZones returns the zone of each address in a response, sorted, or a description of the failure.
func lookUpZones(a *agenttest.Agent, prefix string) string {
	in, _, err := (&dns.Client{Timeout: agenttest.Patience}).Exchange(new(dns.Msg).SetQuestion(prefix+"web.service.consul.", dns.TypeA), a.DNSAddr)
	if err != nil {
		return "failed: " + err.Error()
	}
	if len(in.Answer) == 0 {
		return "failed: " + dns.RcodeToString[in.Rcode]
	}
	var zones []string
	for _, rr := range in.Answer {
		zones = append(zones, string('a'+rune(rr.(*dns.A).A.To4()[2])-1))
	}
	slices.Sort(zones)
	return strings.Join(zones, "")
}

// queryUntil sends queries during a change, and until 1000 more responses have had the wanted zones. Every other response must be one of
// meanwhile.
func queryUntil(t *testing.T, a *agenttest.Agent, phase string, change func(), want string, meanwhile ...string) {
	t.Helper()
	counts, changed := map[string]int{}, make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() {
		tick := time.NewTicker(time.Millisecond) // leaves CPU time for the other tests
		defer tick.Stop()
		for left, deadline := 1000, time.Now().Add(2*agenttest.Patience); left > 0; <-tick.C {
			if time.Now().After(deadline) {
				t.Errorf("%s: timed out waiting for responses with %s", phase, want)
				return
			}
			got := lookUpZones(a, "")
			counts[got]++
			select {
			case <-changed:
				if got == want {
					left--
				}
			default:
			}
		}
	})
	func() {
		defer load.Wait()
		defer close(changed) // also if change fails the test
		change()
	}()
	t.Logf("%s: %v", phase, counts)
	for _, got := range slices.Sorted(maps.Keys(counts)) {
		if got != want && !slices.Contains(meanwhile, got) {
			t.Errorf("%s: %d responses had %q", phase, counts[got], got)
		}
	}
}
