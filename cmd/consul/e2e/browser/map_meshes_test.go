//go:build browser

package browser

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

// The example meshes have a line for each caller: "CALLER CALLEE:RATE[:FAULT] …". RATE is per second. FAULT is a percentage of errors,
// "denied" by an intention, or "seen" for a connection that is not an upstream. Names have these meanings:
//
//	edge, *-gateway        ingress gateways
//	*-db, *-cache, kafka   TCP services
//	externalServices       behind the terminating gateway "egress"
//	legacy-*               their proxies do not report
//	downService            all instances fail their health check
const (
	smallMesh = `
edge storefront:420
storefront catalog:610 cart:140 checkout:36
catalog stock-db:9
checkout cart:36 stock-db:0.5 tax:36:100 payments:30:3
payments stripe:28`

	mediumMesh = `
edge storefront:1400 mobile-api:820
staff-gateway backoffice:6 support:14
storefront catalog:1900 search:310 cart:420 checkout:64 account:150 suggest:520 content:700
mobile-api catalog:900 search:160 cart:210 checkout:41 account:95 suggest:260
backoffice orders:3 stock:2 pricing:0 reports:0.4 ledger:0.5:denied legacy-erp:0.2
support account:8 orders:11 returns:3 tickets:14
catalog catalog-db:14 pricing:1500 stock:800 reviews:340 media:1100
search search-index:470 ranking:450
suggest ranking:700 catalog:380:seen
content media:260
cart cart-cache:22 pricing:600 promos:240
checkout cart:105 tax:105:38 payments:98:2 orders:92 shipping:105 promos:60 stock:105
account identity:250 account-db:5 orders:70 loyalty:45
identity account-db:8 notify:3
pricing pricing-db:9 currency:330
promos pricing-db:2 loyalty:30
stock stock-db:12 kafka:1
reviews catalog-db:4 media:20
media s3:190
ranking features:1100
payments fraud:98 ledger:92 stripe:71:3 currency:40
fraud features:98
ledger ledger-db:3 kafka:1
orders orders-db:9 kafka:1 notify:92
shipping dhl:38 stock:40 geo:105
returns account:2 orders:2 payments:1 shipping:0
tickets notify:4 orders-db:0.3:seen
notify sendgrid:90 kafka:0.5
loyalty account-db:2
tax geo:64 currency:12
reports orders-db:0.1 ledger-db:0 legacy-erp:0
legacy-erp legacy-ftp:0`
)

const downService = "search-index"

var externalServices = []string{"stripe", "dhl", "sendgrid", "s3"}

// largeMesh returns a mesh of 500 services, whose names begin with their team. Each team calls APIs in the next tier.
func largeMesh() string {
	type team struct {
		name string
		size int
	}
	tiers := [][]team{
		{{"web", 28}, {"mobile", 19}, {"partner", 12}, {"admin", 14}},
		{{"search", 27}, {"checkout", 24}, {"account", 21}, {"content", 16}, {"support", 13}},
		{{"catalog", 31}, {"orders", 29}, {"payments", 30}, {"shipping", 22}, {"loyalty", 15}, {"ads", 18}},
		{{"pricing", 20}, {"stock", 23}, {"risk", 17}, {"notify", 14}, {"billing", 25}},
		{{"identity", 26}, {"media", 21}, {"data", 24}, {"geo", 10}},
	}
	parts := strings.Fields("api core query writer rules sync export import worker scheduler events audit quota config index stream archive " +
		"history limits reports batch cleanup mapper router metrics flags tasks replay")
	faults := map[string]string{"checkout-core payments-api": ":27", "orders-core stock-api": ":2", "admin-core search-api": ":denied"}
	random := rand.New(rand.NewPCG(5, 0))
	var text strings.Builder
	call := func(from, to string, mostRate int) {
		fmt.Fprintf(&text, "%s %s:%d%s\n", from, to, max(1, mostRate>>random.IntN(8)), faults[from+" "+to])
	}
	for tier, teams := range tiers {
		for number, t := range teams {
			own := slices.Concat(parts[:t.size-3], []string{"main-db", "read-db", "hot-cache"})
			if tier == 0 {
				call("edge", t.name+"-api", 4000>>number)
			}
			for i, part := range own[1:] {
				if call(t.name+"-"+own[i/3], t.name+"-"+part, 400); i >= t.size-4 { // a store has a second client
					call(t.name+"-"+own[i/3+1], t.name+"-"+part, 20)
				}
			}
			for i := 0; tier+1 < len(tiers) && i < 2+number%2; i++ {
				for _, part := range own[1 : 2+random.IntN(4)] {
					call(t.name+"-"+part, tiers[tier+1][(number+i)%len(tiers[tier+1])].name+"-api", 900)
				}
			}
		}
	}
	return text.String()
}

// meshCall is one connection of an example mesh.
type meshCall struct {
	from, to     string
	rate, errors float64 // per second, and in percent
	denied, seen bool
}

// parseMesh returns an example's services, including "egress" if it is needed, and its connections.
func parseMesh(text string) (services []string, calls []meshCall) {
	for line := range strings.Lines(strings.TrimSpace(text)) {
		words := strings.Fields(line)
		for _, word := range words[1:] {
			c, fault := meshCall{from: words[0]}, ""
			_, _ = fmt.Sscan(strings.ReplaceAll(word, ":", " "), &c.to, &c.rate, &fault) // the fault is optional
			_, _ = fmt.Sscan(fault, &c.errors)                                           // it may be a word
			c.denied, c.seen = fault == "denied", fault == "seen"
			services, calls = append(services, c.from, c.to), append(calls, c)
			if slices.Contains(externalServices, c.to) {
				services = append(services, "egress")
			}
		}
	}
	slices.Sort(services)
	return slices.Compact(services), calls
}

func isIngress(name string) bool { return name == "edge" || strings.HasSuffix(name, "-gateway") }

// sample returns the traffic that the caller's proxy counts between two times since the start of the traffic.
func (c meshCall) sample(from, until time.Duration) telemetry.Sample {
	s := telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: c.to}}
	count := func(rate float64) uint64 {
		return uint64(math.Ceil(rate*until.Seconds()) - math.Ceil(rate*from.Seconds()))
	}
	n := count(c.rate)
	if c.denied {
		s.Requests, s.Denied = n, n
		return s
	}
	if strings.HasSuffix(c.to, "-db") || strings.HasSuffix(c.to, "-cache") || c.to == "kafka" {
		s.Connections, s.BytesSent, s.BytesReceived = n, 4_000*n, 21_000*n
		return s
	}
	s.Requests, s.Errors = n, min(n, count(c.rate*c.errors/100))
	if c.to == downService {
		s.Errors = n
	}
	hash := fnv.New32a()
	hash.Write([]byte(c.to))
	usual := telemetry.BucketIndex(time.Duration(2+hash.Sum32()%40) * time.Millisecond)
	s.Latency = slices.DeleteFunc(telemetry.Histogram{{Index: usual, Count: n - n/5 - n/40}, {Index: usual + 3, Count: n / 5}, {Index: usual + 8, Count: n / 40}},
		func(b telemetry.Bucket) bool { return b.Count == 0 })
	return s
}
