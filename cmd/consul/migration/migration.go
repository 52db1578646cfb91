// Package migration compares what a running cluster of Consul uses with what this program does.
//
//	cmd/consul ──Check──▶ topics ──GET──▶ an agent of the cluster
//	           ◀─Report──        one judge for each answer
//
// Rehearse compares the cluster with its restored snapshot, and Dropped finds what a restore loses of a snapshot.
//
// What this program has comes from the tables that the agent itself uses, such as that of the configuration
// keys. A feature that it learns is therefore no difference any more. The package only reads.
package migration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// Outcome says what a finding means for the move.
type Outcome string

// The outcomes, in the order of a report.
const (
	Blocks    Outcome = "blocks"    // something stops working, or the move itself fails
	Unchecked Outcome = "unchecked" // it could not be read
	Differs   Outcome = "differs"   // good to know
	Fine      Outcome = "fine"
)

// Outcomes has all outcomes in that order.
var Outcomes = []Outcome{Blocks, Unchecked, Differs, Fine}

// Finding is one thing that the cluster uses.
type Finding struct {
	Outcome Outcome
	Subject string
	Effect  string // what happens to it
	Advice  string `json:",omitempty"` // what to do before the move
}

// Report is what a cluster uses, sorted by outcome.
type Report struct {
	Datacenter string // empty: the token may not read it
	Version    string // of the agent that was asked; the same
	Findings   []Finding
	MayRefuse  bool `json:",omitempty"` // a finding that differs can cut traffic
}

// Has reports whether a finding has the outcome.
func (r *Report) Has(o Outcome) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Outcome == o })
}

// requestTimeout bounds each request. An agent that cannot reach its servers answers after some seconds.
const requestTimeout = 30 * time.Second

// Check asks an agent about its cluster. The error is that of the first request that did not reach the agent.
func Check(ctx context.Context, to *api.Config) (*Report, error) {
	agent, err := cli.NewAPIClient(to)
	if err != nil {
		return nil, err
	}
	c := newCluster(agent, to)
	for _, t := range topics {
		if err := c.look(ctx, t); err != nil {
			return nil, err
		}
	}
	found := c.findings
	slices.SortStableFunc(found, func(a, b Finding) int { return slices.Index(Outcomes, a.Outcome) - slices.Index(Outcomes, b.Outcome) })
	return &Report{Datacenter: c.datacenter, Version: c.version, Findings: found, MayRefuse: c.mayRefuse}, nil
}

// cluster is what is known about a cluster so far. A judge may use what the topics before its own have stored.
type cluster struct {
	agent    *api.Client
	findings []Finding
	broken   []Finding // the findings about something that stops working
	filtered bool      // an answer to the last topic lacks what the token may not read

	releases
	oldAgent         bool // the queried agent has Consul's defaults
	plainGossip      bool // the queried agent says that its gossip is not encrypted
	intentionsDiffer bool // there are findings about intentions

	datacenter, version string
	anonymous           bool   // access control is on, and there is no token: lists are empty and do not say so
	primary             string // the primary datacenter
	several             bool   // datacenters
	certificates        bool   // services or client agents have certificates of the cluster
	vault               bool   // Vault signs those certificates
	revivesCA           bool   // a restore brings back a retired mesh CA
	mayRefuse           bool   // see Report
}

// newCluster makes the client read-only. to is the client's configuration.
func newCluster(agent *api.Client, to *api.Config) *cluster {
	c := &cluster{agent: agent}
	to.HttpClient.Transport = &reader{next: to.HttpClient.Transport, filtered: &c.filtered}
	return c
}

// add adds a finding. advice may be empty.
func (c *cluster) add(o Outcome, subject, effect, advice string) {
	c.findings = append(c.findings, Finding{o, subject, effect, advice})
	if o == Blocks {
		c.broken = append(c.broken, Finding{o, subject, effect, advice})
	}
}

// addBroken adds a finding about something that stops working, but does not block the migration.
func (c *cluster) addBroken(subject, effect, advice string) {
	c.add(Differs, subject, effect, advice)
	c.broken = append(c.broken, Finding{Differs, subject, effect, advice})
}

// withdrawFine removes the findings from the given one on that say that something is fine: there may be more.
func (c *cluster) withdrawFine(from int) {
	rest := slices.DeleteFunc(slices.Clone(c.findings[from:]), func(f Finding) bool { return f.Outcome == Fine })
	c.findings = append(c.findings[:from], rest...)
}

// look asks about a topic and judges the answer.
func (c *cluster) look(whole context.Context, t topic) error {
	ctx, cancel := context.WithTimeout(whole, requestTimeout)
	defer cancel()
	before := len(c.findings)
	c.filtered = false
	err := t.ask(ctx, c)
	var refused api.StatusError
	switch {
	case err == nil && (c.filtered || c.anonymous && t.isList):
		c.withdrawFine(before)
		c.add(Unchecked, t.subject, "the token cannot read all of it", "use a token with the rule "+t.right)
	case err == nil:
	case errors.Is(err, context.DeadlineExceeded) && whole.Err() == nil && before > 0: // the agent has answered before
		c.add(Unchecked, t.subject, fmt.Sprintf("no response within %v", requestTimeout), "try again when the cluster is less busy")
	case !errors.As(err, &refused):
		return err
	case refused.Code == http.StatusNotFound && t.optional, slices.ContainsFunc(t.unused, func(text string) bool { return strings.Contains(refused.Body, text) }):
	case refused.Code == http.StatusForbidden:
		c.anonymous = c.anonymous || strings.Contains(refused.Body, "anonymous token")
		c.add(Unchecked, t.subject, "the token cannot read it", "use a token with the rule "+t.right)
	default:
		c.add(Unchecked, t.subject, "the agent returned an error: "+refused.Body, "try another agent in the cluster")
	}
	return nil
}

// errWrites is returned for a request that could change something.
var errWrites = errors.New("the migration check is read-only")

// reader lets only requests pass that read, and notices answers that are not complete. The official client does not
// say so of all answers.
type reader struct {
	next     http.RoundTripper
	filtered *bool
}

// RoundTrip implements http.RoundTripper.
func (r *reader) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet {
		return nil, errWrites
	}
	// The official client adds what the environment says. The check is about the whole cluster.
	request = request.Clone(request.Context())
	parameters := request.URL.Query()
	parameters.Del("ns")
	parameters.Del("partition")
	request.URL.RawQuery = parameters.Encode()
	answer, err := r.next.RoundTrip(request)
	if err == nil && isFiltered(answer) {
		*r.filtered = true
	}
	return answer, err
}

func isFiltered(r *http.Response) bool {
	return r.Header.Get("X-Consul-Results-Filtered-By-ACLs") == "true"
}
