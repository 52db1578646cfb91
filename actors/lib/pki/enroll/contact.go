package enroll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

var errWrongPin = errors.New("its CA does not match the join token, so no secret was sent; " +
	"the token is for a different cluster or a retired CA, or the connection is intercepted. " +
	"Create a token with `consul join-token create`; a new cluster's tokens must all come from one `consul credentials init`")

// ErrNoLeader means that a verified server was reached, but had no response from a leader.
var ErrNoLeader = errors.New("the servers are reachable, but no leader has responded in time; run `consul status` on a server")

// unreachableError means that no server passed TLS verification and belongs to a cluster.
type unreachableError struct {
	error
	vacant bool // no server that failed the verification was reached either
	silent bool // a name did not resolve, or a host neither responded nor refused the connection
}

// IsUnreachable reports whether a call failed without reaching any of the cluster's servers.
func IsUnreachable(err error) bool { return errors.As(err, new(unreachableError)) }

// IsVacant reports whether a call found no sign of any secure cluster, so that creating one is safe.
func IsVacant(err error) bool {
	unreachable, _ := errors.AsType[unreachableError](err)
	return unreachable.vacant
}

// IsInconclusive reports whether a call may have missed a server because the network or DNS does not work yet.
func IsInconclusive(err error) bool {
	unreachable, _ := errors.AsType[unreachableError](err)
	return unreachable.silent
}

// IsFinal reports whether repeating a failed join is pointless until an operator acts.
func IsFinal(err error) bool { return credentialrpc.IsRejected(err) || errors.Is(err, errWrongPin) }

// Direct returns a Call that needs neither a valid certificate nor gossip. It tries the saved servers and the given addresses. An agent
// without any such address, or that has not enrolled, also tries the seeds.
func (a *Agent) Direct(c *Credentials, addresses []string, timeout time.Duration) Call {
	lost := len(addresses) == 0 || c.Version == ""
	conf := &tls.Config{MinVersion: tls.VersionTLS13, ServerName: agentca.ServerName(c.Datacenter, c.Domain), RootCAs: x509.NewCertPool()}
	conf.RootCAs.AppendCertsFromPEM([]byte(strings.Join(c.Roots, "")))
	for _, s := range c.Servers {
		if s.Node != c.Node {
			addresses = append(addresses, s.RPC)
		}
	}
	if lost {
		return a.withSeeds(addresses, conf, timeout)
	}
	return a.anyServer(addresses, conf, timeout)
}

// withSeeds is anyServer for the known addresses and the seeds. It tries the seeds on the configured port, and on the known servers' ports.
func (a *Agent) withSeeds(known []string, conf *tls.Config, timeout time.Duration) Call {
	if a.Seeds == nil {
		return a.anyServer(known, conf, timeout)
	}
	ownPort := strconv.Itoa(a.ServerPort)
	ports := map[string]bool{ownPort: true}
	for _, address := range known {
		if _, port, err := net.SplitHostPort(address); err == nil {
			ports[port] = true
		}
	}
	return func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		hosts, lookupErr := a.Seeds(ctx)
		addresses := slices.Clone(known)
		for _, host := range hosts {
			for port := range ports {
				if isSelf := r.Server && host == a.Address && port == ownPort; !isSelf {
					addresses = append(addresses, net.JoinHostPort(host, port))
				}
			}
		}
		err := a.anyServer(addresses, conf, timeout)(ctx, r, reply)
		if unreachable, ok := errors.AsType[unreachableError](err); ok && lookupErr != nil {
			return unreachableError{fmt.Errorf("%w; retry_join: %w", unreachable.error, lookupErr), unreachable.vacant, true}
		}
		return err
	}
}

// pinned returns a configuration that trusts only the CA with a pin. The server sends that CA's certificate in its chain.
func pinned(pin, serverName string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: serverName,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies the chain and the name
		VerifyConnection: func(state tls.ConnectionState) error {
			opts := x509.VerifyOptions{DNSName: serverName, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
			for _, cert := range state.PeerCertificates[1:] {
				if agentca.Pin(cert) == pin {
					opts.Roots.AddCert(cert)
				} else {
					opts.Intermediates.AddCert(cert)
				}
			}
			_, err := state.PeerCertificates[0].Verify(opts)
			if err == nil || isExpired(err) && !opts.Roots.Equal(x509.NewCertPool()) {
				return err
			}
			return errWrongPin
		},
	}
}

func isExpired(err error) bool {
	var invalid x509.CertificateInvalidError
	return errors.As(err, &invalid) && invalid.Reason == x509.Expired
}

// attempt is the result of a call to one server.
type attempt struct {
	address  string
	verified bool // by TLS
	reply    *credentialrpc.SyncResponse
	err      error
}

// anyServer returns a Call that tries servers in random order, each for the timeout. Attempts overlap, so that all have started
// after half the timeout, however many servers hang.
func (a *Agent) anyServer(addresses []string, conf *tls.Config, timeout time.Duration) Call {
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	return func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var failed []attempt
		results := make(chan attempt, len(addresses))
		for order := rand.Perm(len(addresses)); len(failed) < len(addresses); {
			var next <-chan time.Time
			if len(order) > 0 {
				address, request := addresses[order[0]], *r
				go func() { results <- a.try(ctx, address, conf, &request, timeout) }()
				order, next = order[1:], time.After(timeout/time.Duration(2*len(addresses)))
			}
			select {
			case <-next:
			case got := <-results:
				if got.err == nil {
					*reply = *got.reply
					return nil
				}
				if credentialrpc.IsRejected(got.err) {
					return got.err
				}
				failed = append(failed, got)
			}
		}
		return summarize(failed)
	}
}

func (a *Agent) try(ctx context.Context, address string, conf *tls.Config, r *credentialrpc.SyncRequest, timeout time.Duration) attempt {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var verified atomic.Bool
	observed := conf.Clone()
	observed.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if conf.VerifyConnection != nil {
			err = conf.VerifyConnection(state)
		}
		verified.Store(err == nil)
		return err
	}
	reply := new(credentialrpc.SyncResponse)
	r.Now = time.Now()
	err := a.Dial(address, observed)(ctx, r, reply)
	return attempt{address, verified.Load(), reply, err}
}

// summarize returns one error for the failures of all servers.
func summarize(failed []attempt) error {
	if len(failed) == 0 {
		return unreachableError{errors.New("no other server is known; check retry_join"), true, false}
	}
	slices.SortFunc(failed, func(a, b attempt) int { return strings.Compare(a.address, b.address) })
	byReason, leaderless, vacant, silent := map[string][]string{}, false, true, false
	for _, f := range failed {
		switch {
		case !f.verified, errors.Is(f.err, credentialrpc.ErrNotFormed):
			byReason[explain(f.err)] = append(byReason[explain(f.err)], f.address)
			vacant = vacant && !errors.Is(f.err, errWrongPin) && !isUntrusted(f.err)
			silent = silent || isSilent(f.err)
		case isTimeout(f.err) || errors.Is(f.err, wire.ErrNoLeader):
			leaderless = true
		default:
			return fmt.Errorf("server %s: %s", f.address, explain(f.err))
		}
	}
	if leaderless {
		return ErrNoLeader
	}
	if at := byReason[errWrongPin.Error()]; len(at) == len(failed) {
		return fmt.Errorf("server %s: %w", strings.Join(at, ", "), errWrongPin)
	}
	var lines []string
	for reason, at := range byReason {
		lines = append(lines, "server "+strings.Join(at, ", ")+": "+reason)
	}
	slices.Sort(lines)
	return unreachableError{errors.New(strings.Join(lines, "; ")), vacant, silent}
}

func isSilent(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return isTimeout(err) || op != nil && op.Op == "dial" && !errors.Is(err, platform.ErrConnRefused)
}

func isUntrusted(err error) bool {
	return errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.HostnameError)) || errors.As(err, new(x509.CertificateInvalidError))
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// localAddress matches the part of a network error that differs for each connection.
var localAddress = lazyregexp.New(`\S+:\d+->`)

// explain describes a failed call and its remedy. The text stays the same while the cause does.
func explain(err error) string {
	const unreachable = "; check that it is running, and that no firewall blocks this TCP port"
	var op *net.OpError
	switch {
	case errors.Is(err, errWrongPin):
		return errWrongPin.Error()
	case isExpired(err):
		return "its certificate is not valid by this machine's clock; " + clockRemedy
	case isUntrusted(err):
		return "this agent does not trust its CA; put a new join token in the agent's -join-token-file"
	case isTimeout(err):
		return "no response" + unreachable
	case errors.As(err, &op) && op.Op == "dial":
		if to, ok := op.Addr.(*net.TCPAddr); ok && to.IP.IsLoopback() {
			return op.Err.Error() + unreachable + ". If it runs on another machine, restart it with -bind and create a new join token"
		}
		return op.Err.Error() + unreachable
	default:
		return localAddress().ReplaceAllString(err.Error(), "")
	}
}
