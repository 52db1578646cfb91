package envoy

import (
	"fmt"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// search bisects the services in a rejected resource, because a NACK does not say which of them has caused it. Each step is a dry run:
// the resource with only the first few services, and a deliberate error at its end. Envoy reports the first error that it finds, and
// applies nothing, so the search interrupts no traffic.
type search struct {
	version   string // of the rejected resource
	services  []string
	good, bad int               // apart from the culprits, Envoy accepts the first good services, and rejects the first bad ones
	reason    string            // why it rejects them
	culprits  map[string]string // the reason for each
}

const dryRunPrefix = "consul-dry-run-"

// IsDryRun reports whether the text of a NACK is about a deliberate error.
func IsDryRun(text string) bool { return strings.Contains(text, dryRunPrefix) }

func (s *search) middle() int { return (s.good + s.bad) / 2 }

// mark names the deliberate error. It differs between steps, so that each is sent, and a service's own error cannot contain it.
func (s *search) mark() string { return fmt.Sprint(dryRunPrefix, s.middle(), "-", s.version) }

func (s *search) markRoutes(r *routev3.RouteConfiguration) {
	r.VirtualHosts = append(r.VirtualHosts, &routev3.VirtualHost{Name: "dry-run", Domains: []string{s.mark(), s.mark()}})
}

func (s *search) markListener(l *listenerv3.Listener) {
	l.DefaultFilterChain = &listenerv3.FilterChain{Filters: []*listenerv3.Filter{{Name: s.mark()}}}
}

// record applies the result of a dry run. Other errors can quote the whole resource, but they put the mark in double quotes.
func (s *search) record(reason string) {
	if strings.Contains(reason, "domain "+s.mark()) || strings.Contains(reason, "'"+s.mark()+"'") {
		s.good = s.middle()
	} else {
		s.bad, s.reason = s.middle(), reason
	}
	if s.bad == s.good+1 && s.good >= 0 && s.good < len(s.services) {
		s.culprits[s.services[s.good]] = s.reason
		s.good, s.bad = s.bad, len(s.services)+1
	}
}

// searchStep returns a resource's next fallback, and the services that must refuse traffic in it. It returns refusingAll if the
// rejection has a different cause.
func (c *draft) searchStep(p *rejection, services []string, resource string) (f fallback, refused map[string]bool) {
	if p.search == nil {
		p.search = &search{version: p.configured, services: services, good: -1, bad: len(services) + 1, culprits: map[string]string{}}
	}
	s := p.search
	done := s.good == len(s.services)
	if p.next > searching || len(services) == 0 || s.bad == 0 || done && len(s.culprits) == 0 {
		return refusingAll, nil
	}
	refused = map[string]bool{}
	for i, service := range s.services {
		reason, guilty := s.culprits[service]
		refused[service] = guilty || i >= s.middle()
		if guilty && done {
			c.problems = append(c.problems, proxy.Refusal(fmt.Sprintf("the service %q in %s", service, resource), proxy.RejectedByEnvoy(reason)))
		}
	}
	if done {
		return withoutCulprits, refused
	}
	return searching, refused
}
