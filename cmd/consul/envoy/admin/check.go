package admin

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
)

// Finding is the result of one check.
type Finding struct {
	OK     bool
	Text   string
	Advice []string `json:",omitempty"` // suggested fixes
}

var (
	adviceAgent    = []string{"Check the logs of the Consul agent configuring the local proxy and ensure XDS updates are being sent to the proxy"}
	adviceRefused  = []string{"Check the logs of the Consul agent configuring the local proxy to see why Envoy rejected this configuration"}
	adviceNoStream = []string{
		"Check that the agent is running, and that its gRPC port matches the one that `consul connect envoy -bootstrap` shows",
		"Check that the proxy's token exists, and has service:write on the service",
	}
	adviceMissing = []string{
		"Check that your upstream service is registered with Consul",
		"Make sure your upstream exists by running the `consul[-k8s] troubleshoot upstreams` command",
		"If you are using transparent proxy for this upstream, ensure you have set up allow intentions to the upstream",
		"Check the logs of the Consul agent configuring the local proxy to ensure XDS resources were sent by Consul",
	}
	adviceUnhealthy = []string{
		"Check that your upstream service is healthy and running",
		"Check that your upstream service is registered with Consul",
		"Check that the upstream proxy is healthy and running",
		"If you are explicitly configuring upstreams, ensure the name of the upstream is correct",
	}
)

// findings collects what was found.
type findings []Finding

func (f *findings) good(format string, args ...any) {
	*f = append(*f, Finding{OK: true, Text: fmt.Sprintf(format, args...)})
}

func (f *findings) bad(advice []string, format string, args ...any) {
	*f = append(*f, Finding{Text: fmt.Sprintf(format, args...), Advice: advice})
}

// bads returns the number of failed checks.
func (f findings) bads() (n int) {
	for _, one := range f {
		if !one.OK {
			n++
		}
	}
	return n
}

// Check diagnoses the path to an upstream, given by its ID or, for a transparent proxy, by an IP address.
func (e *Envoy) Check(ctx context.Context, id string, ip netip.Addr, now time.Time) ([]Finding, error) {
	c, err := e.config(ctx)
	if err != nil {
		return nil, fmt.Errorf("unable to get Envoy config dump: cannot connect to Envoy: %w", err)
	}
	var health clusters
	if err := e.get(ctx, "/clusters", url.Values{"format": {"json"}}, &health); err != nil {
		return nil, fmt.Errorf("unable to get Envoy clusters: %w", err)
	}
	var certs certificates
	if err := e.get(ctx, "/certs", url.Values{"format": {"json"}}, &certs); err != nil {
		return nil, fmt.Errorf("unable to get Envoy certificates: %w", err)
	}
	var f findings
	certs.check(&f, now)
	if err := e.checkStats(ctx, &f, c); err != nil {
		return nil, fmt.Errorf("unable to get stats: %w", err)
	}
	before := f.bads()
	c.checkRefusals(&f)
	c.check(&f, id, ip, &health)
	if f.bads() == before {
		f.good("Upstream resources are valid")
	}
	return f, nil
}

func (c *certificates) check(f *findings, now time.Time) {
	if len(c.Certificates) == 0 {
		f.bad(adviceAgent, "No certificates found")
		return
	}
	expired := func(list []certificate, what string) {
		if slices.ContainsFunc(list, func(one certificate) bool { return !one.ExpirationTime.IsZero() && now.After(one.ExpirationTime) }) {
			f.bad(adviceAgent, "%s is expired", what)
		}
	}
	for _, one := range c.Certificates {
		expired(one.CACert, "CA certificate")
		expired(one.CertChain, "Certificate chain")
	}
	if f.bads() == 0 {
		f.good("Certificates are valid")
	}
}

// checkStats checks that Envoy is connected to xDS and has sent no NACKs.
func (e *Envoy) checkStats(ctx context.Context, f *findings, c *config) error {
	connected, known, err := e.sum(ctx, "control_plane.connected_state", "Gauges")
	if err != nil {
		return err
	}
	if known && connected == 0 {
		f.bad(adviceNoStream, "Envoy has no connection to the Consul agent, and is using its last configuration")
	}
	rejected, _, err := e.sum(ctx, "update_rejected", "Counters")
	if err != nil {
		return err
	}
	if rejected > 0 {
		f.bad(adviceRefused, "Envoy has %d rejected configurations", rejected)
	} else {
		f.good("Envoy has 0 rejected configurations")
	}
	for _, l := range c.listeners {
		if l.Error.Details != "" {
			f.bad(nil, "Envoy rejects the listener %q: %s", l.Name, l.Error.Details)
		}
	}
	failed, _, err := e.sum(ctx, "upstream_cx_connect_fail", "Counters")
	if err != nil {
		return err
	}
	f.good("Envoy has detected %d connection failure(s)", failed)
	return nil
}

// check traces an upstream from its listener through its routes and clusters to its endpoints.
func (c *config) check(f *findings, id string, ip netip.Addr, health *clusters) {
	upstream := id
	if id == "" {
		upstream = ip.String()
	}
	clusters, found := map[string]bool{}, false
	for _, l := range c.listeners {
		for _, chain := range l.Active.Listener.Chains {
			w := c.routeOf(&chain)
			if id != "" && l.id() != id {
				maps.DeleteFunc(w.clusters, func(name string, _ bool) bool { return !l.isShared() || !identity.Local(id).HasCluster(name) })
				if len(w.clusters) == 0 {
					continue
				}
			} else if id == "" && (l.id() != outbound || !chain.matches(ip)) {
				continue
			}
			if !found {
				f.good("Listener for upstream %q found", upstream)
			}
			found = true
			maps.Copy(clusters, w.clusters)
			switch {
			case w.route != "" && w.found:
				f.good("Route for upstream %q found", upstream)
			case w.route != "":
				f.bad(adviceMissing, "No route for upstream %q", upstream)
			}
		}
		if l.id() == id && l.Warming != nil && !found {
			f.bad(adviceAgent, "Listener for upstream %q is waiting for its certificates or routes", upstream)
		}
	}
	if !found {
		f.bad(adviceMissing, "No listener for upstream %q", upstream)
	}
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		c.checkCluster(f, name, upstream, health)
	}
	if len(clusters) == 0 {
		f.bad(nil, "No clusters found on route or listener")
	}
}

func (c *config) checkCluster(f *findings, name, upstream string, health *clusters) {
	cluster, found := c.clusters[name]
	if !found {
		f.bad(adviceMissing, "No cluster %q for upstream %q", name, upstream)
		return
	}
	f.good("Cluster %q for upstream %q found", name, upstream)
	if strings.Contains(name, "passthrough~") {
		f.good("Cluster %q is a passthrough cluster, skipping endpoint healthiness check", name)
		return
	}
	kind, instances := "cluster", health.healthy(name)
	if parts := cluster.Type.Config.Clusters; len(parts) > 0 {
		kind, instances = "aggregate cluster", 0
		for _, part := range parts {
			instances += health.healthy(part)
		}
	}
	if instances == 0 {
		f.bad(adviceUnhealthy, "No healthy endpoints for %s %q for upstream %q", kind, name, upstream)
		return
	}
	f.good("Healthy endpoints for %s %q for upstream %q found", kind, name, upstream)
}
