package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/serf"
	"golang.org/x/sync/errgroup"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// cluster is a client of the HTTP API.
type cluster struct {
	*api.Client
	progress *progressUI
	token    *wire.ACLToken // nil if ACLs are disabled
	allows   bool           // the default policy is allow
	primary  string         // the datacenter that owns ACLs and config entries, or "" for the selected one
}

// noIndex is an index that no object has. A check-and-set with it is authorized and validated, but changes nothing.
const noIndex = math.MaxInt64

// notWritten is the error of a write that is known to have had no effect.
type notWritten struct{ error }

func (e notWritten) Unwrap() error { return e.error }

var errConflict error = notWritten{errors.New("another client has changed it since it was compared")}

func connect(ctx context.Context, cfg *api.Config, progress *progressUI) (*cluster, error) {
	cfg.Transport.MaxIdleConnsPerHost = maxRequests
	client, err := cli.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	cfg.HttpClient.Transport = transport{&cli.NoticingTransport{Next: cfg.HttpClient.Transport, UI: progress}}
	c := &cluster{Client: client, progress: progress}
	self := c.query(ctx, "")
	self.Token = cmp.Or(cfg.Token, client.Headers().Get("X-Consul-Token"))
	meta, err := c.Raw().Query("/v1/acl/token/self", &c.token, self)
	if hasStatus(err, http.StatusForbidden) && self.Token == "" { // without a default token
		self.Token = wire.ACLTokenAnonymousSecret
		meta, err = c.Raw().Query("/v1/acl/token/self", &c.token, self)
	}
	switch {
	case hasStatus(err, http.StatusUnauthorized):
		return c, c.inspectOpenAgent()
	case err != nil:
		return nil, err
	}
	c.allows = meta.DefaultACLPolicy == "allow"
	if c.token.AccessorID == wire.ACLTokenAnonymousID && (!c.allows || len(c.token.Policies)+len(c.token.Roles) > 0) {
		return nil, fmt.Errorf("ACLs may hide objects from an anonymous client without notice; pass a token with -token, -token-file or %s", api.HTTPTokenEnvName)
	}
	var replication api.ACLReplicationStatus
	_, err = c.Raw().Query("/v1/acl/replication", &replication, c.query(ctx, ""))
	c.primary = replication.SourceDatacenter
	return c, err
}

// inspectOpenAgent finds the primary datacenter of an agent without ACLs. Its servers may still have them, and filter every response.
func (c *cluster) inspectOpenAgent() error {
	members, err := c.Agent().Members(false)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(members, func(m *api.AgentMember) bool {
		return m.IsConsulServer() && m.ACLMode() == api.ACLModeEnabled && m.Status == int(serf.StatusAlive)
	}) {
		return errors.New("the servers have ACLs, but this agent does not; set acl.enabled on the agent, or use a server with -http-addr")
	}
	agent, err := cli.ReadAgentConfig(c.Client)
	if agent.PrimaryDatacenter != agent.Datacenter {
		c.primary = agent.PrimaryDatacenter
	}
	return err
}

// transport applies a request's adjustment. It prints the agent's warnings only for real writes, because the commands handle filtered
// lists themselves.
type transport struct{ noticing *cli.NoticingTransport }

type adjustmentKey struct{}

// adjusted returns a context whose requests are changed in a way that the official client does not offer.
func adjusted(ctx context.Context, change func(*http.Request)) context.Context {
	return context.WithValue(ctx, adjustmentKey{}, change)
}

// asPOST returns a context in which the client's raw writes use POST.
func asPOST(ctx context.Context) context.Context {
	return adjusted(ctx, func(r *http.Request) { r.Method = http.MethodPost })
}

// withCAS returns a context whose requests have the parameter cas.
func withCAS(ctx context.Context, index uint64) context.Context {
	return adjusted(ctx, func(r *http.Request) {
		cli.SetParameters(r, url.Values{"cas": {strconv.FormatUint(index, 10)}})
	})
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if change, ok := r.Context().Value(adjustmentKey{}).(func(*http.Request)); ok {
		r = r.Clone(r.Context())
		change(r)
	}
	if r.Method == http.MethodGet || r.URL.Query().Get("cas") == strconv.FormatUint(noIndex, 10) || strings.HasSuffix(r.URL.Path, txnPath) {
		return t.noticing.Next.RoundTrip(r)
	}
	return t.noticing.RoundTrip(r)
}

func (c *cluster) query(ctx context.Context, datacenter string) *api.QueryOptions {
	return (&api.QueryOptions{Datacenter: datacenter, RequireConsistent: true}).WithContext(ctx)
}

func writeOptions(ctx context.Context, datacenter string) *api.WriteOptions {
	return (&api.WriteOptions{Datacenter: datacenter}).WithContext(ctx)
}

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[api.StatusError](err)
	return ok && status.Code == code
}

// maxRequests is the number of concurrent reads or rehearsals.
const maxRequests = 8

// each calls a function for all items concurrently, and returns the first error.
func each[T any](ctx context.Context, progress *progressUI, doing string, items []T, do func(context.Context, int, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	var done atomic.Int64
	for i := 0; i < len(items) && running.Err() == nil; i++ {
		group.Go(func() error {
			defer func() { progress.show(doing, int(done.Add(1)), len(items)) }()
			return do(running, i, items[i])
		})
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

// require returns an error unless the token has all these permissions.
func (c *cluster) require(ctx context.Context, permissions ...acl.Right) error {
	if c.token == nil {
		return nil
	}
	for some := range slices.Chunk(permissions, wire.MaxACLAuthorizations) {
		requests := make([]wire.ACLAuthorizationRequest, len(some))
		for i, r := range some {
			requests[i] = wire.ACLAuthorizationRequest{Resource: string(r.Resource), Segment: r.Name, Access: string(r.Access)}
		}
		var decided []wire.ACLAuthorizationResponse
		if _, err := c.Raw().Write("/v1/internal/acl/authorize", requests, &decided, writeOptions(asPOST(ctx), "")); err != nil {
			return err
		}
		for _, d := range decided {
			if !d.Allow {
				return fmt.Errorf("the token lacks a permission; add the rule %s to its policy, or select less with -only", cli.RuleFor(d.Resource, d.Access, d.Segment))
			}
		}
	}
	return nil
}

// requireEach returns an error unless the token may read the source's objects that a filtered list lacks.
func requireEach[T any](ctx context.Context, c *cluster, missing []*object[T], read func(T) acl.Right) error {
	permissions := make([]acl.Right, len(missing))
	for i, o := range missing {
		permissions[i] = read(o.value)
	}
	return c.require(ctx, permissions...)
}

func errHidden(dir string) error {
	return fmt.Errorf("ACLs hide a part of %s from the token; use a token that can read all of it, or select less with -only", dir)
}

func casError(written bool, err error) error {
	if err == nil && !written {
		return errConflict
	}
	return err
}

const txnPath = "/v1/txn"

// transact runs a transaction. fail returns the error for an operation that the servers reject. A rehearsal ignores stale indexes.
func transact[Op any](ctx context.Context, c *cluster, ops []Op, rehearsal bool, fail func(op int, err error) error) (wire.TxnResults, error) {
	var reply wire.TxnResponse
	_, err := c.Raw().Write(txnPath, ops, &reply, writeOptions(ctx, ""))
	status, rejected := errors.AsType[api.StatusError](err)
	if !rejected || json.Unmarshal([]byte(status.Body), &reply) != nil || len(reply.Errors) == 0 {
		return reply.Results, fail(0, err)
	}
	for _, e := range reply.Errors {
		status.Body = e.What
		if !strings.HasSuffix(e.What, "index is stale") {
			return nil, fail(e.OpIndex, status)
		} else if !rehearsal {
			return nil, fail(e.OpIndex, errConflict)
		}
	}
	return nil, nil
}

// indexFor returns the index that a write or its rehearsal expects.
func indexFor[T any](was *object[T], rehearsal bool) uint64 {
	if rehearsal {
		return noIndex
	}
	return was.modifyIndex()
}

// rehearsed returns a step whose rehearsal is the same request with noIndex.
func rehearsed(writes []write, send func(ctx context.Context, rehearsal bool) error) step {
	return step{
		writes:   writes,
		rehearse: func(ctx context.Context) error { return send(ctx, true) },
		run:      func(ctx context.Context) error { return send(ctx, false) },
	}
}
