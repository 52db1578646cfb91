package histories

import (
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
)

// errWrongResponse marks a DNS error that is not a timeout.
var errWrongResponse = errors.New("wrong DNS response")

// query looks up a name's A records over "udp" or "tcp".
func (p *process) query(protocol, name string) (*dns.Msg, error) {
	conn, err := p.Dial(p.ctx, protocol, p.DNSAddr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := dns.Client{Timeout: requestTimeout}
	reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), &dns.Conn{Conn: conn})
	if err != nil {
		return nil, fmt.Errorf("%s: DNS query for %s: %w", p.Name, name, err)
	}
	return reply, nil
}

// resolves returns an error unless the agent's DNS response for a name includes an address. A UDP response has at most three records.
func (p *process) resolves(protocol, name, ip string) error {
	reply, err := p.query(protocol, name)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool { return dns.Field(rr, 1) == ip }) {
		return fmt.Errorf("%w from %s for %s: %s %v, want %s", errWrongResponse, p.Name, name, dns.RcodeToString[reply.Rcode], reply.Answer, ip)
	}
	return nil
}

// resolvesItself looks up the agent's node, which does not depend on health checks.
func (p *process) resolvesItself() error {
	return p.resolves("udp", p.nodeName+".node.consul.", p.Addr)
}

func (r *run) resolvesAllServices(p *process) (err error) {
	for _, name := range r.model.Names(func(n *model.Node) bool { return n.Up && n.Name.IsClient() }) {
		err = errors.Join(err, p.resolves("tcp", "web.service.consul.", r.ip(name)))
	}
	return err
}

// checkDNS demands that an agent that has resolved its node still does, even without a leader or a server.
func (r *run) checkDNS() *violation {
	for _, n := range r.model.Nodes {
		p := r.machines[n.Name].process
		switch {
		case !r.model.MustResolve(n.Name):
			p.resolved = false
		case !p.resolved:
			p.resolved = p.resolvesItself() == nil
		default:
			err := eventually(agenttest.Patience, p.resolvesItself)
			if err != nil {
				return violated(servesDNS, err)
			}
		}
	}
	return nil
}
