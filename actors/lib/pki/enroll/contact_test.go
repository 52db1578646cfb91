package enroll_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

var dialingAgent = enroll.Agent{CertTTL: time.Minute, Dial: func(address string, conf *tls.Config) enroll.Call {
	return func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		dialer := &client.Dialer{Unverified: func(string) (*tls.Config, error) { return conf, nil }}
		pool := client.NewPool(client.Config{Logger: zap.NewNop(), DialUnverified: dialer.DialUnverified})
		defer pool.Close()
		return pool.Call(ctx, address, wire.CredentialsSyncMethod, r, reply)
	}
}}

// serve reports for each connection whether any byte of a request arrived, and then resets it.
func serve(t *testing.T, c *enroll.Credentials) (address string, received <-chan bool) {
	listener, got := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})), make(chan bool, 4)
	t.Cleanup(func() { listener.Close() })
	conf := &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(c.Cert), []byte(c.Key)))}}
	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			_, _ = conn.Read(make([]byte, 1)) // the connection's kind
			n, _ := tls.Server(conn, conf).Read(make([]byte, 1))
			_ = conn.SetLinger(0)
			conn.Close()
			got <- n > 0
		}
	}()
	return listener.Addr().String(), got
}

func TestSecretsReachOnlyVerifiedServers(t *testing.T) {
	const accepted, wrongCA, wrongClock = "", "its CA", "timedatectl"
	ours, theirs, rsa := found(nil), found(nil), found(rsaCA())
	constrained := found(must(agentca.New(agentca.Options{Constraints: []string{"consul", "localhost"}}, time.Now())))
	key, csr, err := connectca.RequestForClient("dc1", "n", nil, nil)
	clientCert := must(enroll.Sign(ours.Bundle, must(csr, err), clientNames, time.Hour, time.Now()))
	for name, tc := range map[string]struct {
		trusted, server *enroll.Credentials
		want            string
	}{
		"same CA":                  {ours, ours, accepted},
		"different CA":             {ours, theirs, wrongCA},
		"real CA appended":         {ours, &enroll.Credentials{Cert: theirs.Cert + ours.Roots[0], Key: theirs.Key}, wrongCA},
		"client's certificate":     {ours, &enroll.Credentials{Cert: clientCert, Key: key}, wrongCA},
		"clock behind":             {ours, must(signingAgent.SelfSign(ours, time.Now().Add(year))), wrongClock},
		"clock ahead":              {ours, must(signingAgent.SelfSign(ours, time.Now().Add(-year))), wrongClock},
		"four missed rotations":    {ours, rotated(ours, 4, 0), accepted},
		"six missed rotations":     {ours, rotated(ours, 6, 0), wrongCA},
		"retired CA":               {rotated(ours, 1, 0), ours, wrongCA},
		"rotated by a clock ahead": {ours, rotated(ours, 1, 20*year), accepted},
		"rotated by a slow clock":  {ours, rotated(ours, 1, -20*year), accepted},
		"RSA CA":                   {rsa, rsa, accepted},
		"RSA CA, rotated":          {rsa, rotated(rsa, 2, 0), accepted},
		"constrained CA":           {constrained, constrained, accepted},
		"constrained CA, rotated":  {constrained, rotated(constrained, 2, 0), accepted},
	} {
		address, received := serve(t, tc.server)
		token := &enroll.Token{Pin: agentca.Pin(must(agentca.Parse(tc.trusted.Roots[0]))), Servers: []string{address}, Datacenter: "dc1"}
		_, join := dialingAgent.Join(t.Context(), enroll.New("n", false), token, time.Minute)
		_, direct := dialingAgent.Sync(t.Context(), tc.trusted, false, dialingAgent.Direct(tc.trusted, token.Servers, time.Minute))
		for _, err := range []error{join, direct} {
			if got := <-received; got != (tc.want == accepted) || !got && !matches(err, tc.want) {
				t.Errorf("%s: request received: %v; error: %v", name, got, err)
			}
		}
		if enroll.IsFinal(join) != (tc.want == wrongCA) || enroll.IsUnreachable(direct) == (tc.want == accepted) {
			t.Errorf("%s: wrong kind of error: %v; %v", name, join, direct)
		}
		if tc.want == accepted && join.Error() != direct.Error() {
			t.Errorf("%s: the same fault gives different errors: %v; %v", name, join, direct)
		}
	}
}

// A server creates a cluster only if it finds no sign of one.
func TestVacancy(t *testing.T) {
	server, _, err := enroll.Init("dc1", "consul.", 0, time.Now())
	token := must(enroll.ParseToken(must(server, err).Encode()))
	founder := enroll.New("s1", true)
	founder = must(signingAgent.SelfSign(must(founder, founder.FoundWith(token, time.Now())), time.Now()))
	type response struct {
		from *enroll.Credentials // nil: the connection fails
		err  error
	}
	down, unformed := response{nil, syscall.ECONNREFUSED}, response{founder, wire.RemoteError(credentialrpc.ErrNotFormed.Error())}
	for name, tc := range map[string]struct {
		responses []response
		vacant    bool
	}{
		"no seeds":                 {nil, true},
		"all servers are starting": {[]response{down, unformed, {nil, context.DeadlineExceeded}}, true},
		"no leader":                {[]response{unformed, {founder, wire.ErrNoLeader}}, false},
		"a silent server":          {[]response{unformed, {founder, context.DeadlineExceeded}}, false},
		"the name is in use":       {[]response{unformed, {founder, &enroll.HeldError{Holder: new(enroll.Node)}}}, false},
		"many rotations later":     {[]response{unformed, down, {rotated(founder, 6, 0), nil}}, false},
	} {
		agent := enroll.Agent{CertTTL: time.Minute, Address: "self", ServerPort: 8300}
		agent.Seeds = func(context.Context) ([]string, error) {
			return append([]string{"0", "1", "2"}[:len(tc.responses)], "self"), errors.New("a name does not resolve yet")
		}
		agent.Dial = func(address string, conf *tls.Config) enroll.Call {
			return func(context.Context, *credentialrpc.SyncRequest, *credentialrpc.SyncResponse) error {
				r := tc.responses[must(strconv.Atoi(strings.TrimSuffix(address, ":8300")))]
				if r.from == nil {
					return r.err
				}
				return cmp.Or(conf.VerifyConnection(tls.ConnectionState{PeerCertificates: must(agentca.ParseAll([]byte(r.from.Cert)))}), r.err)
			}
		}
		if _, err := agent.Join(t.Context(), enroll.New("s2", true), token, time.Minute); enroll.IsVacant(err) != tc.vacant {
			t.Errorf("%s: %v, want vacant = %v", name, err, tc.vacant)
		}
	}
}

// A token has only a pin, so its CA must still be in the chain. An agent has the CA's certificate.
func TestFiveMissedRotations(t *testing.T) {
	c := found(nil)
	address, received := serve(t, rotated(c, 5, 0))
	token := &enroll.Token{Pin: agentca.Pin(must(agentca.Parse(c.Roots[0]))), Servers: []string{address}, Datacenter: "dc1"}
	if _, err := dialingAgent.Join(t.Context(), enroll.New("n", false), token, time.Minute); <-received || !enroll.IsFinal(err) {
		t.Errorf("the token: %v", err)
	}
	if _, err := dialingAgent.Sync(t.Context(), c, false, dialingAgent.Direct(c, token.Servers, time.Minute)); !<-received {
		t.Errorf("the agent: %v", err)
	}
}

func TestServerCertificateHasIPs(t *testing.T) {
	agent, now := enroll.Agent{CertTTL: time.Hour, IPs: []net.IP{net.IPv4(192, 0, 2, 1)}}, time.Now()
	c := must(agent.SelfSign(found(nil), now))
	if err := c.Leaf(now).VerifyHostname("192.0.2.1"); err != nil || agent.Due(c, now) {
		t.Errorf("err = %v, due = %t", err, agent.Due(c, now))
	}
}
