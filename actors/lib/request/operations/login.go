package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLLogin exchanges a proof of identity for a token. The leader verifies the proof, which may need an
// issuer of JWTs, the API of Kubernetes, or AWS.
var ACLLogin = &dispatch.Operation[wire.ACLLoginRequest, wire.ACLToken]{Method: endpoint.ACLLoginMethod, Run: login}

const (
	// loginTimeout limits the time to verify a proof.
	loginTimeout = 10 * time.Second
	// maxLogins limits the proofs of an auth method that are verified at the same time. Anybody can send one,
	// and a server that must be asked may be slow.
	maxLogins = 64
)

var errLoginTimeout = errors.New("timed out verifying the login")

func login(ctx context.Context, a dispatch.Access, args *wire.ACLLoginRequest, reply *wire.ACLToken) error {
	method, err := endpoint.LoginMethod(a.Env(ctx), args)
	if errors.Is(err, wire.ErrACLNotFound) {
		logFailedLogin(a, "lookup", "", err)
	}
	if err != nil {
		return err
	}
	if !a.Agent().Raft.Load().Leads() {
		return messages.ErrNotLeader
	}
	id, err := dispatch.Feature[issuers](a).proven(ctx, method, args.Auth.BearerToken)
	if err != nil {
		logFailedLogin(a, "verification", method.Name, err)
		return err
	}
	return commitLogin(ctx, a, id, args, reply)
}

// commitLogin creates the token for a verified identity.
func commitLogin(ctx context.Context, a dispatch.Access, id *authmethod.Identity, args *wire.ACLLoginRequest, reply *wire.ACLToken) error {
	err := a.Commit(ctx, endpoint.ACLLogin(id), args, reply)
	if err != nil && !errors.Is(err, messages.ErrNotLeader) {
		logFailedLogin(a, "binding", args.Auth.AuthMethod, err)
	}
	return err
}

// logFailedLogin throttles each step and auth method separately, so that anonymous requests cannot hide a verified login's failure.
// method is empty if it does not exist.
func logFailedLogin(a dispatch.Access, step, method string, err error) {
	reason := err.Error()
	if unbound, ok := errors.AsType[*endpoint.UnboundError](err); ok {
		reason = unbound.Reason()
	}
	write := a.Agent().Refusals.Warn
	if errors.Is(err, errIssuerKeys) { // no user can log in, whatever the token
		write, step = a.Agent().Refusals.Error, "keys"
	}
	write("login "+step+" "+identity.Fold(method), "login failed",
		zap.String("auth_method", cmp.Or(method, "unknown")), zap.String("reason", fmt.Sprintf("%.500s", reason)))
}

// proven returns the identity that a token proves to an auth method.
func (i *issuers) proven(ctx context.Context, method *wire.ACLAuthMethod, token string) (*authmethod.Identity, error) {
	config, err := authmethod.Parse(method)
	if err != nil {
		return nil, fmt.Errorf("auth method %q: %w", method.Name, err)
	}
	var id *authmethod.Identity
	err = i.limited(ctx, method.Name, func(ctx context.Context) (err error) {
		switch c := config.(type) {
		case *authmethod.JWT:
			id, err = i.verify(ctx, c, token)
		case *authmethod.Kubernetes:
			id, err = reviewToken(ctx, c, token)
		case *authmethod.AWS:
			id, err = askAWS(ctx, c, token)
		default:
			err = fmt.Errorf("auth method %q does not accept bearer tokens; use `consul login -type=%s`", method.Name, method.Type)
		}
		return err
	})
	return id, err
}

// limited runs the part of a login that calls other servers, within maxLogins and loginTimeout.
func (i *issuers) limited(ctx context.Context, method string, call func(context.Context) error) error {
	if !i.logins.enter(method) {
		return fmt.Errorf("auth method %q: %w", method, messages.ErrOverloaded)
	}
	defer i.logins.leave(method)
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, errLoginTimeout)
	defer cancel()
	return call(ctx)
}

// logins counts the logins that are being verified, by their auth methods. The zero value is ready for use.
type logins struct {
	mu     sync.Mutex
	counts map[string]int
}

// enter counts a login, or returns false if there are too many.
func (l *logins) enter(method string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts[method] >= maxLogins {
		return false
	}
	if l.counts == nil {
		l.counts = map[string]int{}
	}
	l.counts[method]++
	return true
}

func (l *logins) leave(method string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts[method]--; l.counts[method] == 0 {
		delete(l.counts, method)
	}
}
