package dispatch

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// serviceDigests executes several health reads after one quorum check, and returns a digest of each result instead of its rows.
// Client agents call it; see readConfirmed.
var serviceDigests = &Operation[wire.ServiceDigestsRequest, wire.ServiceDigests]{
	Method: "Health.ServiceDigests",
	Run: func(ctx context.Context, a Access, args *wire.ServiceDigestsRequest, reply *wire.ServiceDigests) error {
		if n := len(args.Reads); n == 0 || n > wire.MaxServiceDigests {
			return fmt.Errorf("the request has %d reads; send between 1 and %d", n, wire.MaxServiceDigests)
		}
		if err := a.mayAnswer(ctx, &args.QueryOptions); err != nil {
			return err
		}
		results := make([]wire.ServiceDigest, len(args.Reads))
		for i, read := range args.Reads {
			var err error
			if results[i], err = a.serviceDigest(ctx, read); err != nil {
				return err
			}
		}
		reply.Results = results
		return nil
	},
}

// serviceDigest executes one read on this server's state. The caller has checked the quorum.
func (a Access) serviceDigest(ctx context.Context, read wire.ServiceSelection) (wire.ServiceDigest, error) {
	args := &wire.ServiceSpecificRequest{
		Datacenter: a.cfg.Datacenter, ServiceName: read.Service, ServiceTags: read.Tags, TagFilter: len(read.Tags) > 0, NodeMetaFilters: read.NodeMeta,
		QueryOptions: wire.QueryOptions{AllowStale: true},
	}
	r := &invocation{Access: a, method: &endpoint.HealthServiceNodes, args: args}
	l := r.startRead(&endpoint.HealthServiceNodes, &args.QueryOptions)
	if _, err := l.next(ctx); err != nil {
		return wire.ServiceDigest{}, err
	}
	answer := l.last
	if len(instancesOf(answer).Nodes) == 0 { // a missing service's index advances without invalidating its cached result
		refresh := func() { _, answer = l.query.AnswerFor(ctx, l.class, a.cfg.View().LastIndex()) }
		if err := a.share.Run(ctx, refresh); err != nil {
			return wire.ServiceDigest{}, err
		}
	}
	if ctx.Err() != nil { // the answer may belong to a different class
		return wire.ServiceDigest{}, context.Cause(ctx)
	}
	if answer.Err != nil || l.mayHide(answer) {
		return wire.ServiceDigest{}, answer.Err
	}
	countCached(r.method, args, answer)
	result := wire.ServiceDigest{Index: answer.Index}
	err := a.share.Run(ctx, func() { result.SHA256 = digestOf(answer) })
	return result, err
}

// mayHide reports whether ACLs may have removed instances from an answer. It then gets no digest: the agent would match the read's
// tags against hidden instances, and its response time would reveal them. The anonymous token must not learn whether anything is
// hidden, so only its permissions count.
func (l *LocalRead) mayHide(answer *querycache.Answer) bool {
	// acl.trial would report the check of the whole catalog. Its reads are never shared.
	if g, ok := l.request.Rights().(*acl.Grant); ok && g.Anonymous && (!l.shared || !endpoint.MayCopyCatalog(g)) {
		return true
	}
	return instancesOf(answer).ResultsFilteredByACLs
}

func instancesOf(answer *querycache.Answer) *wire.IndexedCheckServiceNodes {
	return answer.Reply.(*wire.IndexedCheckServiceNodes)
}

// digestOf hashes an answer's instances, once for each answer. It returns "" if they cannot be encoded. Equal digests authorize a
// response, so the hash must resist collisions that a service's owner constructs.
func digestOf(answer *querycache.Answer) string {
	return answer.Encoding("digest", func() (any, int) {
		sum, nodes := sha256.New(), instancesOf(answer).Nodes
		for i := range nodes {
			encoded, err := wire.EncodeCompact(0, &nodes[i])
			if err != nil {
				return "", 0
			}
			sum.Write(encoded)
		}
		return string(sum.Sum(nil)), sha256.Size
	}).(string)
}
