package cluster

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// healthReport is the health of the services that a token can read.
type healthReport struct {
	services  []servicehealth.Service // the worst first
	named     bool                    // one service was requested
	filtered  bool                    // ACLs hid a service, an instance or a proxy
	anonymous bool                    // ACLs may have hidden some: agents report that only to callers with a token

	complete map[string]bool // the listed services that are known to be healthy although the list is filtered
	selected bool            // -tag or -filter applies
	unstable string          // why -stable is not satisfied
	stale    string          // why -wait does not count the results yet

	instances, proxies []*wire.CheckServiceNode             // of a service that was requested by name
	local              map[string]*servicehealth.TimedCheck // the agent's checks by ID, for -wait and for current outputs
	changes            []wire.StatusChange                  // for -stable
	allChecks          wire.HealthChecks                    // for -wait without a service
}

// healthQuery selects the instances to read. Its zero value selects all services.
type healthQuery struct {
	service, filter string
	tags            cli.List
	local           bool // the agent's checks may belong to the instances
	minimum         bool // also read the min-instances of the service
	timing, changes bool // also read the timing of these checks, and the recent status changes
}

// healthReader reads one healthReport, through routes that Consul also has.
type healthReader struct {
	healthReport
	agent    *api.Client
	options  *api.QueryOptions
	hasToken bool
	err      error // the first failure, after which no request is sent
}

// readHealth reads the health of one service or of all. The reads are consistent, so that neither a cache nor an isolated server can
// report an old result.
func readHealth(flags *cli.HTTPFlags, q healthQuery, timeout time.Duration) (healthReport, error) {
	cfg := flags.Config()
	agent, err := cli.NewClient(cfg)
	if err != nil {
		return healthReport{}, err
	}
	direct := *cfg.HttpClient
	defer direct.CloseIdleConnections()
	cfg.HttpClient.Transport = &cli.ChangingTransport{Next: direct.Transport, Change: q.addParameters}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	r := &healthReader{agent: agent, options: (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx), hasToken: cfg.Token != ""}
	if q.service == "" {
		r.readAll()
		r.readAllChecks(q)
	} else {
		r.readService(q)
	}
	return r.healthReport, r.err
}

func readList[L ~[]T, T any](r *healthReader, path string) (list L) {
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

// addParameters adds the parameters that the client's raw queries cannot send. Agents ignore parameters that they do not know.
func (q healthQuery) addParameters(r *http.Request) {
	query := r.URL.Query()
	switch path := r.URL.Path; {
	case strings.Contains(path, "/v1/health/service/"):
		query["tag"] = q.tags
		if q.filter != "" {
			query.Set("filter", q.filter)
		}
	case strings.HasSuffix(path, "/v1/internal/ui/services"):
		query.Set("health", "")
		query.Set("brief", "")
	case strings.HasSuffix(path, "/v1/agent/checks"):
		query.Set("timing", "")
	}
	r.URL.RawQuery = query.Encode()
}

func (q healthQuery) selects() bool { return q.filter != "" || len(q.tags) > 0 }

func (r *healthReader) readService(q healthQuery) {
	r.instances = readList[[]*wire.CheckServiceNode](r, "/v1/health/service/"+q.service)
	if len(r.instances) > 0 {
		r.proxies = readList[[]*wire.CheckServiceNode](r, "/v1/health/connect/"+q.service)
	}
	if q.changes && r.err == nil {
		_, _ = r.agent.Raw().Query("/v1/health/changes", &r.changes, r.options) // Consul lacks it, which leaves the checks' indexes
	}
	if q.local && r.err == nil {
		r.readLocal(q.timing)
	}
	servicehealth.AddProxyChecks(r.instances, r.proxies)
	var checks []wire.HealthChecks
	for _, n := range r.instances {
		checks = append(checks, n.Checks)
	}
	r.named, r.selected, r.services = true, q.selects(), []servicehealth.Service{servicehealth.NewService(q.service, checks)}
	if q.minimum && r.err == nil {
		r.readMinimum(&r.services[0])
	}
}

// readMinimum reads the min-instances of a service that declares one. It takes the number from the list of services, because only the
// servers know whether ACLs hide an instance.
func (r *healthReader) readMinimum(service *servicehealth.Service) {
	var defaults struct{ Meta map[string]string }
	_, err := r.agent.Raw().Query("/v1/config/service-defaults/"+service.Name, &defaults, r.options)
	if response, ok := errors.AsType[api.StatusError](err); !ok || response.Code != http.StatusNotFound && response.Code != http.StatusForbidden {
		r.err = err
	}
	if !servicehealth.DeclaresMinimum(defaults.Meta) {
		return
	}
	filtered := r.filtered
	for _, s := range readList[servicehealth.Summaries](r, "/v1/internal/ui/services") {
		if identity.Equal(s.Name, service.Name) {
			service.MinInstances = s.MinInstances
		}
	}
	r.filtered = filtered // other services do not matter
}

// readLocal reads the agent's checks, and gives their outputs to the catalog's failing checks, whose outputs can be minutes old. Unless
// the timing is needed, the read is optional.
func (r *healthReader) readLocal(timing bool) {
	var failing wire.HealthChecks
	for _, n := range slices.Concat(r.instances, r.proxies) {
		failing = append(failing, n.Checks...)
	}
	failing = slices.DeleteFunc(failing, func(c *wire.HealthCheck) bool { return c.Status == wire.HealthPassing })
	if !timing && len(failing) == 0 {
		return
	}
	_, err := r.agent.Raw().Query("/v1/agent/checks", &r.local, r.options)
	if timing {
		r.err = err
	}
	for _, c := range failing {
		own := r.local[c.CheckID]
		if own != nil && identity.Equal(own.Node, c.Node) && own.ServiceID == c.ServiceID && own.Status == c.Status {
			c.Output = cmp.Or(own.Output, c.Output) // a restarted agent has no output yet
		}
	}
}

// readAll reads the summaries. Consul and releases up to 0.7.0 omit their health, which then takes the much larger list of nodes.
func (r *healthReader) readAll() {
	summaries := readList[servicehealth.Summaries](r, "/v1/internal/ui/services")
	if len(summaries) > 0 && !slices.ContainsFunc(summaries, func(s *servicehealth.Summary) bool { return s.Listed }) {
		var instances wire.CheckServiceNodes
		filtered := r.filtered
		for _, n := range readList[[]*wire.NodeInfo](r, "/v1/internal/ui/nodes") {
			if n.PeerName == "" {
				instances = append(instances, servicehealth.InstancesOn(n)...)
			}
		}
		summaries, r.filtered = servicehealth.Summarize(instances, nil), filtered // a hidden node without instances does not matter
	}
	r.services = servicehealth.List(summaries)
}

// readAllChecks reads the checks behind the summaries, if their timing is needed.
func (r *healthReader) readAllChecks(q healthQuery) {
	if !q.timing {
		return
	}
	filtered := r.filtered
	r.allChecks = readList[wire.HealthChecks](r, "/v1/health/state/any")
	if r.filtered = filtered; q.local && r.err == nil { // the check of a hidden node without instances does not matter
		r.readLocal(true)
	}
}

// maxHealthLookups limits the services that confirmHealthy reads.
const maxHealthLookups = 24

// confirmHealthy reads services that seem healthy by name, if ACLs filtered the list. Only that shows whose instances or proxies are hidden.
func (h *healthReport) confirmHealthy(flags *cli.HTTPFlags, timeout time.Duration) {
	h.complete = map[string]bool{}
	deadline := time.Now().Add(timeout)
	for _, s := range h.services {
		if h.filtered && !h.named && s.Status() == wire.HealthPassing && len(h.complete) < maxHealthLookups {
			one, err := readHealth(flags, healthQuery{service: s.Name}, time.Until(deadline))
			exit, _ := one.evaluate(0)
			h.complete[s.Name] = err == nil && exit == exitPassing
		}
	}
}

// partial reports whether ACLs may have hidden anything.
func (h healthReport) partial() bool { return h.filtered || h.anonymous }

// empty reports whether the token sees no instance, and no service that must have one.
func (h healthReport) empty() bool {
	return !slices.ContainsFunc(h.services, func(s servicehealth.Service) bool { return s.All() > 0 || s.TooFew() })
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
