package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/servicehealth"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// healthReport is the health of the services that a token can read.
type healthReport struct {
	services  []servicehealth.Service // the worst first
	named     bool                    // one service was requested
	filtered  bool                    // ACLs hid a service, an instance or a proxy
	anonymous bool                    // ACLs may have hidden some: agents report that only to callers with a token

	hiddenFailure bool            // ACLs hid a failing check from the list, which may belong to any service
	complete      map[string]bool // the services that are known to be healthy in spite of that
}

// healthReader reads one healthReport, through routes that Consul also has.
type healthReader struct {
	healthReport
	agent    *api.Client
	options  *api.QueryOptions
	hasToken bool
	err      error // the first failure, after which no request is sent
}

// readHealth reads the health of one service, or of all services if the name is empty. The reads are consistent, so that neither a cache
// nor an isolated server can report an old result.
func readHealth(flags *cli.HTTPFlags, service string, timeout time.Duration) (healthReport, error) {
	cfg := flags.Config()
	agent, err := cli.NewClient(cfg)
	if err != nil {
		return healthReport{}, err
	}
	defer cfg.HttpClient.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	r := &healthReader{agent: agent, options: (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx), hasToken: cfg.Token != ""}
	if service == "" {
		r.readAll()
	} else {
		r.readService(service)
	}
	return r.healthReport, r.err
}

func readList[T any](r *healthReader, path string) (list []T) {
	if r.err != nil {
		return nil
	}
	meta, err := r.agent.Raw().Query(path, &list, r.options)
	if err != nil {
		r.err = err
		return nil
	}
	r.filtered = r.filtered || meta.ResultsFilteredByACLs
	r.anonymous = !r.hasToken && meta.DefaultACLPolicy == "deny"
	return list
}

func (r *healthReader) readService(name string) {
	instances := readList[*wire.CheckServiceNode](r, "/v1/health/service/"+name)
	if len(instances) > 0 {
		servicehealth.AddProxyChecks(instances, readList[*wire.CheckServiceNode](r, "/v1/health/connect/"+name))
	}
	var checks []wire.HealthChecks
	for _, n := range instances {
		checks = append(checks, n.Checks)
	}
	r.named, r.services = true, []servicehealth.Service{servicehealth.NewService(name, checks)}
}

// readAll reads the critical checks last, so that it does not miss a check that is added or gets worse between the requests.
func (r *healthReader) readAll() {
	summaries := readList[*wire.ServiceSummary](r, "/v1/internal/ui/services")
	if slices.ContainsFunc(summaries, func(s *wire.ServiceSummary) bool { return len(s.Nodes) != s.InstanceCount }) {
		r.locateInstances(summaries)
	}
	filtered := r.filtered
	r.filtered = false
	warning := readList[*wire.HealthCheck](r, "/v1/health/state/warning")
	critical := readList[*wire.HealthCheck](r, "/v1/health/state/critical")
	r.hiddenFailure, r.filtered = r.filtered, r.filtered || filtered
	r.services = servicehealth.List(summaries, append(critical, warning...), func(name string) []servicehealth.Proxy {
		return readList[servicehealth.Proxy](r, "/v1/catalog/service/"+name)
	})
}

// locateInstances gives each summary one node name per instance. Consul names a node only once, however many instances it runs.
func (r *healthReader) locateInstances(summaries []*wire.ServiceSummary) {
	type node struct {
		Node, PeerName string
		Services       []struct{ Service string }
	}
	nodes := map[[2]string][]string{}
	for _, n := range readList[node](r, "/v1/internal/ui/nodes") {
		for _, s := range n.Services {
			id := [2]string{n.PeerName, s.Service}
			nodes[id] = append(nodes[id], n.Node)
		}
	}
	for _, s := range summaries {
		s.Nodes = nodes[[2]string{s.PeerName, s.Name}]
	}
}

// maxHealthLookups limits the services that confirmHealthy reads.
const maxHealthLookups = 24

// confirmHealthy reads services that seem healthy by name, if ACLs hid a failing check. Only that shows whose instances or proxies are hidden.
func (h *healthReport) confirmHealthy(flags *cli.HTTPFlags, timeout time.Duration) {
	h.complete = map[string]bool{}
	deadline := time.Now().Add(timeout)
	for _, s := range h.services {
		if h.hiddenFailure && s.Status() == wire.HealthPassing && len(h.complete) < maxHealthLookups {
			one, err := readHealth(flags, s.Name, time.Until(deadline))
			exit, _ := one.evaluate(0)
			h.complete[s.Name] = err == nil && exit == exitPassing
		}
	}
}

// partial reports whether ACLs may have hidden anything.
func (h healthReport) partial() bool { return h.filtered || h.anonymous }

// empty reports whether the token sees no instance.
func (h healthReport) empty() bool {
	return !slices.ContainsFunc(h.services, func(s servicehealth.Service) bool { return s.All() > 0 })
}

// down counts the services that are down.
func (h healthReport) down() (n int) {
	for _, s := range h.services {
		if s.Status() == wire.HealthCritical {
			n++
		}
	}
	return n
}
