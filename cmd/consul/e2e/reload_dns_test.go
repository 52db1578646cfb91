package e2e

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

// ask returns the answer of an agent over UDP without EDNS, or nil if there is none.
func ask(a *reloadedAgent, name, qtype string) *dns.Msg {
	in, _, _ := (&dns.Client{Timeout: agenttest.Patience}).Exchange(new(dns.Msg).SetQuestion(name, dns.StringToType[qtype]), a.DNSAddr)
	return in
}

// answers returns a condition that an answer of the server meets.
func (r *reloadTest) answers(name, qtype string, as func(*dns.Msg) bool) func() bool {
	return func() bool { in := ask(r.server, name, qtype); return in != nil && as(in) }
}

func (r *reloadTest) dns() []reloadCase {
	r.populate()
	s, crowd := r.server, "crowd.service.consul."
	one, silent := recursor(r.t, "192.0.2.1"), recursor(r.t, "")
	two := recursor(r.t, "192.0.2.2")
	ttl := func(want uint32) func(*dns.Msg) bool {
		return func(in *dns.Msg) bool { return len(in.Answer) > 0 && in.Answer[0].Header().Ttl == want }
	}
	count := func(want int) func(*dns.Msg) bool { return func(in *dns.Msg) bool { return len(in.Answer) == want } }
	soa := func(field func(*dns.SOA) uint32) func() bool {
		return r.answers("consul.", "SOA", func(in *dns.Msg) bool { return len(in.Answer) > 0 && field(in.Answer[0].(*dns.SOA)) == 77 })
	}
	from := func(ip string) func() bool {
		return func() bool {
			in, _, _ := (&dns.Client{Timeout: time.Second}).Exchange(new(dns.Msg).SetQuestion("example.com.", dns.TypeA), s.DNSAddr)
			return in != nil && len(in.Answer) == 1 && in.Answer[0].(*dns.A).A.String() == ip
		}
	}
	plain := func() bool { // names are not compressed
		conn, err := net.DialTimeout("udp", s.DNSAddr, agenttest.Patience)
		check(r.t, err)
		defer conn.Close()
		question, err := new(dns.Msg).SetQuestion(crowd, dns.TypeSRV).Pack()
		check(r.t, err)
		check(r.t, conn.SetDeadline(time.Now().Add(agenttest.Patience)))
		_, err = conn.Write(question)
		check(r.t, err)
		buf, in := make([]byte, 4096), new(dns.Msg)
		n, err := conn.Read(buf)
		check(r.t, err)
		check(r.t, in.Unpack(buf[:n]))
		in.Compress = false
		return n == in.Len()
	}
	heavyFirst := func() bool {
		for range 200 {
			if in := ask(s, "uneven.service.consul.", "A"); in == nil || len(in.Answer) == 0 || dns.Field(in.Answer[0], 1) != "10.0.0.1" {
				return false
			}
		}
		return true
	}
	cached := func() bool { return !r.followsMove() }
	random := values{"recursors": []string{one, two}}
	return []reloadCase{
		{on: s, change: values{"dns_config.node_ttl": "77s"}, seen: r.answers("n1.node.consul.", "A", ttl(77))},
		{on: s, change: values{"dns_config.service_ttl": map[string]string{"cro*": "78s"}}, seen: r.answers(crowd, "A", ttl(78))},
		{on: s, change: values{"dns_config.only_passing": true}, seen: r.answers("weak.service.consul.", "A", count(0))},
		{on: s, change: values{"dns_config.udp_answer_limit": 2}, seen: r.answers(crowd, "A", count(2))},
		{on: s, change: values{"dns_config.a_record_limit": 1}, seen: r.answers(crowd, "A", count(1))},
		{on: s, change: values{"dns_config.a_record_weights": true}, seen: heavyFirst},
		{on: s, change: values{"dns_config.locality_aware_lookup": true}, seen: r.answers("uneven.service.consul.", "A", count(1))},
		{on: s, change: values{"dns_config.enable_multiple_tags": true}, seen: r.answers("uneven.service.a.tag.b.tag.consul.", "A", count(1))},
		{on: s, change: values{"dns_config.enable_truncate": true}, seen: r.answers(crowd, "A", func(in *dns.Msg) bool { return in.Truncated })},
		{on: s, change: values{"dns_config.disable_compression": true}, seen: plain},
		{on: s, change: values{"dns_config.soa.refresh": 77}, seen: soa(func(s *dns.SOA) uint32 { return s.Refresh })},
		{on: s, change: values{"dns_config.soa.retry": 77}, seen: soa(func(s *dns.SOA) uint32 { return s.Retry })},
		{on: s, change: values{"dns_config.soa.expire": 77}, seen: soa(func(s *dns.SOA) uint32 { return s.Expire })},
		{on: s, change: values{"dns_config.soa.min_ttl": 77}, seen: soa(func(s *dns.SOA) uint32 { return s.Minttl })},
		{on: s, change: values{"dns_config.enable_additional_node_meta_txt": false}, seen: r.answers("n1.node.consul.", "A", func(in *dns.Msg) bool { return len(in.Extra) == 0 })},
		{on: s, change: values{"dns_config.use_cache": true}, seen: cached},
		{on: s, change: values{"dns_config.cache_max_age": "1ns"}, seen: r.followsMove, with: values{"dns_config.use_cache": true}},
		{on: s, change: values{"recursors": []string{one}}, seen: from("192.0.2.1")},
		{on: s, change: values{"dns_config.recursor_strategy": "random"}, seen: from("192.0.2.2"), with: random},
		{on: s, change: values{"dns_config.recursor_timeout": "10ms"}, seen: from("192.0.2.1"), with: values{"recursors": []string{silent, one}, "dns_config.recursor_timeout": "10m"}},
	}
}

// populate registers four nodes with the service crowd, one with a service that warns, and two unequal instances of uneven.
func (r *reloadTest) populate() {
	for i := range 4 {
		reg := &api.CatalogRegistration{Node: fmt.Sprintf("n%d", i+1), Address: fmt.Sprintf("10.0.0.%d", i+1), NodeMeta: map[string]string{"rack": "r1"}, Service: &api.AgentService{Service: "crowd"}}
		r.register(reg)
	}
	weak := &api.CatalogRegistration{Node: "n1", Address: "10.0.0.1", SkipNodeUpdate: true, Service: &api.AgentService{Service: "weak"}, Check: &api.AgentCheck{Node: "n1", CheckID: "weak", ServiceID: "weak", Status: api.HealthWarning}}
	r.register(weak)
	r.register(&api.CatalogRegistration{Node: "n1", SkipNodeUpdate: true, Service: &api.AgentService{Service: "uneven", Tags: []string{"a", "b"}, Locality: &api.Locality{Region: "eu"}}})
	r.register(&api.CatalogRegistration{
		Node: "n2", SkipNodeUpdate: true, Service: &api.AgentService{Service: "uneven", Weights: api.AgentWeights{Passing: 1, Warning: 0}},
		Check: &api.AgentCheck{Node: "n2", CheckID: "uneven", ServiceID: "uneven", Status: api.HealthWarning},
	})
	_, _, err := r.server.Client().PreparedQuery().Create(&api.PreparedQueryDefinition{Name: "moving", Service: api.ServiceQuery{Service: "moving"}}, nil)
	check(r.t, err)
}

func (r *reloadTest) register(reg *api.CatalogRegistration) {
	r.t.Helper()
	_, err := r.server.Client().Catalog().Register(reg, nil)
	check(r.t, err)
}

// followsMove gives a service another address, and reports whether a prepared query then returns it.
func (r *reloadTest) followsMove() bool {
	r.moves++
	addr := fmt.Sprintf("10.1.%d.%d", r.moves/256, r.moves%256)
	r.register(&api.CatalogRegistration{Node: "n1", Address: "10.0.0.1", SkipNodeUpdate: true, Service: &api.AgentService{Service: "moving", Address: addr}})
	in := ask(r.server, "moving.query.consul.", "A")
	return in != nil && slices.ContainsFunc(in.Answer, func(rr dns.RR) bool { return rr.(*dns.A).A.String() == addr })
}

// recursor serves DNS until the test ends. It has the same address for all names; without one, it answers nothing.
func recursor(t *testing.T, ip string) (addr string) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	check(t, err)
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, req *dns.Msg) {
		if ip == "" {
			return
		}
		answer := new(dns.Msg).SetReply(req)
		answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: req.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(ip)}}
		_ = w.WriteMsg(answer) // the agent asks again
	})}
	go server.ActivateAndServe() //nolint:errcheck // it ends with the test
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}

// staleness has the cases for a client agent that can reach no server.
func (r *reloadTest) staleness() []reloadCase {
	fails := func() bool {
		in := ask(r.client, "server.node.consul.", "A")
		return in == nil || in.Rcode != dns.RcodeSuccess
	}
	both := func() bool { in := ask(r.client, "pair.service.consul.", "A"); return in != nil && len(in.Answer) == 2 }
	check(r.t, r.client.Client().Agent().UpdateTTL("service:pair", "", api.HealthCritical))
	return []reloadCase{
		{on: r.client, change: values{"dns_config.disable_gossip_health": true}, seen: both},
		{on: r.client, change: values{"dns_config.allow_stale": false}, seen: fails},
		{on: r.client, change: values{"dns_config.max_stale": "1ns"}, seen: fails},
	}
}

// registerPair registers a service with two instances, one of which is on the client agent.
func (r *reloadTest) registerPair() {
	r.register(&api.CatalogRegistration{Node: "n1", SkipNodeUpdate: true, Service: &api.AgentService{Service: "pair"}})
	ttl := &api.AgentServiceCheck{TTL: "1h", Status: api.HealthPassing}
	check(r.t, r.client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "pair", Check: ttl}))
	r.client.Await("return both instances", func() bool { in := ask(r.client, "pair.service.consul.", "A"); return in != nil && len(in.Answer) == 2 })
}

// public has the cases for clients with public addresses, which need a machine that has one.
func (r *reloadTest) public() {
	n, err := network.New(r.t, 1)
	if err != nil {
		r.t.Run("public clients", func(t *testing.T) { agenttest.Require(t, err) })
		r.covered["dns_config.udp_response_rate"], r.covered["dns_config.recurse_for_all"] = true, true
		return
	}
	host := n.Hosts[0]
	a := startReloaded(r.t, agenttest.Options{Name: "public", Host: host, Addr: host.IP, Client: "127.0.0.1", Args: agenttest.Bootstrap()}, values{"addresses.dns": network.PublicIP})
	a.AwaitLeader()
	limited := func() bool {
		conn, err := host.Dial(r.t.Context(), "udp", net.JoinHostPort(network.PublicIP, "8600"))
		check(r.t, err)
		defer conn.Close()
		in, _, _ := (&dns.Client{Timeout: time.Second}).ExchangeWithConn(new(dns.Msg).SetQuestion("consul.service.consul.", dns.TypeA), &dns.Conn{Conn: conn})
		return in != nil && in.Truncated
	}
	r.check([]reloadCase{
		{on: a, change: values{"dns_config.udp_response_rate": 1}, seen: limited},
		{
			on: a, change: values{"dns_config.recurse_for_all": true}, seen: func() bool { return strings.Contains(a.Output(), "this agent is an open resolver") },
			with: values{"recursors": []string{"127.0.0.1:1"}},
		},
	})
}
