package credentials

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// callTimeout limits a call to one server or actor.
const callTimeout = 4 * time.Second

// poll is one attempt to fetch the credentials. It runs on a goroutine.
type poll struct {
	cfg     Config
	current *enroll.Credentials
	applied bool          // current is in use and saved
	token   *enroll.Token // optional

	tokenMissing bool // token is nil because there is none, and not because its file is still being read
}

type result struct {
	next      *enroll.Credentials
	confirmed string // the version that the leader was told about
	direct    bool   // the ordinary connections did not work
	renewing  bool   // a new certificate was due from the start
	err       error
}

// run tries the ordinary connections, which need a valid certificate and gossip key. It then calls the known servers directly, and
// finally uses a join token that an operator has provided since the last successful poll.
func (p poll) run(ctx context.Context) (r result) {
	agent, c := &p.cfg.Agent, p.current
	if r.renewing = agent.Due(c, time.Now()); !r.renewing { // the next poll renews the certificate, and must not wait for this one
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(c.RenewAt)+agent.CertTTL/20)
		defer cancel()
	}
	timeout := min(callTimeout, agent.CertTTL/5)
	r.next, r.err = agent.Sync(ctx, c, p.applied, func(ctx context.Context, args *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		r.confirmed = args.Applied
		if token := p.tokenToPresent(); token != nil {
			token.Present(c, args)
		}
		servers := p.cfg.Servers()
		if c.Server || len(servers) > 0 && !expired(c, time.Now()) {
			ordinary, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			var got credentialrpc.SyncResponse            // a failed call may leave parts of a response
			err := p.cfg.Call(ordinary, new(*args), &got) // a copy, because the call adds the agent's ACL token
			if err == nil {
				*reply = got
			}
			if err == nil || credentialrpc.IsRejected(err) || c.Version == "" && c.Founding == nil {
				return err
			}
		}
		r.direct = true
		return agent.Direct(c, servers, timeout)(ctx, args, reply)
	})
	if r.err == nil || p.token == nil || p.token.ID == c.SeenToken {
		return r
	}
	if p.token.Cluster != c.Cluster && !enroll.IsUnreachable(r.err) && !credentialrpc.IsRejected(r.err) {
		return r // its own cluster still exists
	}
	next, err := agent.Join(ctx, c, p.token, timeout)
	if err != nil {
		return result{renewing: r.renewing, err: fmt.Errorf("%w; with the new join token: %w", r.err, err)}
	}
	return result{next: next, direct: true}
}

// tokenToPresent returns the token with which an agent enrolls if the leader does not know it, or nil.
func (p poll) tokenToPresent() *enroll.Token {
	switch c := p.current; {
	case c.Server:
		return c.Founding
	case p.tokenMissing && c.Ephemeral():
		return new(enroll.Token) // so that the leader tells it to leave
	case p.token != nil && (cmp.Or(p.token.Cluster, c.Cluster) == c.Cluster || c.KnowsCA(p.token)): // rebuilt servers have a new cluster ID
		return p.token
	}
	return nil
}
