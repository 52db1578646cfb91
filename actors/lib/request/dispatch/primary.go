package dispatch

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// errExportedServices is Consul's text.
var errExportedServices = errors.New("exported-services writes must not target secondary datacenters.")

// errLocalTokens begins with Consul's text.
var errLocalTokens = errors.New("Local tokens are disabled: set acl.enable_token_replication and acl.tokens.replication on the servers, or use the primary datacenter")

// PrimaryDatacenter returns the datacenter that owns the config entries. On a client agent, its servers' setting takes precedence,
// because they forward the writes.
func (inv *Invoker) PrimaryDatacenter() string {
	for _, s := range inv.servers(inv.cfg.Datacenter) {
		if inv.cfg.Client && s.Primary != "" && s.Status == messages.MemberAlive {
			return s.Primary
		}
	}
	return cmp.Or(inv.cfg.ACL.PrimaryDatacenter, inv.cfg.Datacenter)
}

// redirectToPrimary changes the datacenter of a request that the primary one has to execute. Client
// agents leave that to the servers, which know what they have copies of.
func (r *invocation) redirectToPrimary() error {
	if r.cfg.Client || r.cfg.ACL.IsPrimary(r.cfg.Datacenter) || !r.belongsToPrimary() {
		return nil
	}
	primary := r.cfg.ACL.PrimaryDatacenter
	if args, ok := r.args.(*wire.ConfigEntryRequest); ok && args.Entry != nil && args.Entry.GetKind() == "exported-services" && args.Datacenter != primary {
		return fmt.Errorf("%w Write it in the primary datacenter, with -datacenter=%s or ?dc=%[2]s; it exports the services there", errExportedServices, primary)
	}
	if args, ok := r.args.(*wire.ACLTokenSetRequest); ok && args.ACLToken.Local && r.method.Name() != endpoint.ACLTokenClone.Name() {
		return fmt.Errorf("%w %s", errLocalTokens, primary) // it would be valid in the primary datacenter, and not here
	}
	if endpoint.IsCAS(r.method) && !strings.EqualFold(r.args.RequestDatacenter(), primary) { // a replica's index could match by chance
		return fmt.Errorf("%w: read and write the object with ?dc=%s", wire.ErrCASSecondary, primary)
	}
	reflect.ValueOf(r.args).Elem().FieldByName("Datacenter").SetString(primary)
	r.redirected = true
	return nil
}

// explainAbsence adds to the error of another datacenter what its text leaves open: which one has no leader, or why a request went
// to the primary one. Clients match the beginning of the text.
func (r *invocation) explainAbsence(dc string, err error) error {
	leaderless := errors.Is(err, messages.ErrNoLeader)
	switch {
	case r.redirected && (leaderless || errors.Is(err, ErrNoPath) || errors.Is(err, ErrUnavailable)):
		return fmt.Errorf("%w (only the primary datacenter %s can do this, so %s forwarded the request)", err, dc, r.cfg.Datacenter)
	case leaderless:
		return fmt.Errorf("%w (in the datacenter %s)", err, dc)
	}
	return err
}

func (r *invocation) belongsToPrimary() bool {
	acls := &r.cfg.ACL
	switch r.method.Declared().Placement() {
	case endpoint.PrimaryDC:
		return true
	case endpoint.PrimaryUnlessInternal:
		_, isToken := r.caller.Secret()
		return isToken // the agent itself writes entries of its own datacenter only
	case endpoint.PrimaryOrPolicyReplica:
		return acls.Enabled && !acls.Copied().Policies
	case endpoint.PrimaryOrTokenReplica:
		return acls.Enabled && !acls.Copied().Tokens
	case endpoint.PrimaryUnlessLocalToken:
		return acls.Enabled && (!acls.Copied().Tokens || !r.ofLocalToken())
	case endpoint.PrimaryIfReplicatedToken:
		return acls.Enabled && acls.Copied().Tokens && !r.ofLocalToken()
	default:
		return false
	}
}

// ofLocalToken reports whether a request writes a token that is valid in this datacenter only.
func (r *invocation) ofLocalToken() bool {
	if args, ok := r.args.(*wire.ACLTokenSetRequest); ok && r.method.Name() != endpoint.ACLTokenClone.Name() {
		return args.ACLToken.Local
	}
	if !r.cfg.Status.Load().Leads() {
		return true // this server may not know the token yet: the leader decides
	}
	var t *wire.ACLToken
	switch args := r.args.(type) {
	case *wire.ACLTokenSetRequest:
		t = r.cfg.View().ACLTokenByAccessor(nil, args.ACLToken.AccessorID)
	case *wire.ACLTokenDeleteRequest:
		t = r.cfg.View().ACLTokenByAccessor(nil, args.TokenID)
	case *wire.ACLLogoutRequest:
		t = r.cfg.View().ACLTokenBySecret(nil, args.Token)
	}
	return t != nil && t.Local
}

// hideLocalToken makes a request to another datacenter anonymous if its token is valid only here.
func (r *invocation) hideLocalToken() {
	secret := r.args.TokenSecret()
	if secret == "" || r.cfg.Client || !r.cfg.ACL.Enabled {
		return
	}
	if t := r.cfg.View().ACLTokenBySecret(nil, secret); t != nil && t.Local {
		r.args.SetTokenSecret("")
	}
}
