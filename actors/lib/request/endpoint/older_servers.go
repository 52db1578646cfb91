package endpoint

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// An older server drops the fields of a log entry that it does not know, so its state would differ from the others', even after its
// upgrade. The leader therefore keeps such fields out of the log until every server of the datacenter stores them. An older leader
// does not, so an agent that forwards a write checks it first.

// ErrOlderServer is wrapped by every error about such a field.
var ErrOlderServer = wire.NewErrorAfter(`(\w+|an? [\w "']+) `, "cannot be used until every server of this datacenter supports it")

// ConsulRelease is a major and minor version of Consul.
type ConsulRelease struct{ Major, Minor int }

// The first Consul releases whose servers store a field. Our own servers store all of them from 0.4.0 on.
var (
	sessionChecksSince = ConsulRelease{1, 21}
	servicePortsSince  = ConsulRelease{1, 22}
	meshPortsSince     = ConsulRelease{2, 0}
	tokenNamesSince    = ConsulRelease{2, 0}
)

// noConsulRelease stands for behaviour that only our own servers are known to have.
var noConsulRelease = ConsulRelease{Major: math.MaxInt}

// allServersSupport reports whether every server stores the fields that Consul added in a release.
func (env *Env) allServersSupport(since ConsulRelease) bool {
	return env.requireSupport("", since) == nil
}

// withConsul reports whether a server of this datacenter runs Consul.
func (env *Env) withConsul() bool { return env.LAN != nil && len(env.LAN.Load().ConsulVersions()) > 0 }

// requireSupport returns an error if a server would drop a field that Consul added in a release.
func (env *Env) requireSupport(field string, since ConsulRelease) error {
	if env.OlderServer == nil {
		return nil
	}
	if server := env.OlderServer(since); server != "" {
		return fmt.Errorf("%s %w; %s", field, ErrOlderServer, env.upgradeAdvice(server))
	}
	return nil
}

// upgradeAdvice names the server only to a caller whose write was authorized, or that may read the node.
func (env *Env) upgradeAdvice(server string) string {
	if env.forwarding && env.may(acl.NodeRead(server)) != nil {
		return "upgrade or remove the older servers, which `consul members` lists"
	}
	return fmt.Sprintf("upgrade or remove the server %q", server)
}

// AdmitForwarded returns an error if a write has a field that an older server would drop. It does not change or authorize the write.
func AdmitForwarded(args wire.Request, rights func() acl.Rights, olderServer func(ConsulRelease) string) (err error) {
	env := func() *Env { return &Env{Rights: rights(), OlderServer: olderServer, forwarding: true} }
	switch args := args.(type) {
	case *wire.RegisterRequest:
		if args.Service != nil && hasDestinationPort(args.Service) {
			err = admitUpstreams(env(), args.Service)
		}
		for _, c := range append(slices.Clip(args.Checks), args.Check) {
			if c != nil && c.Definition.SessionName != "" {
				err = cmp.Or(err, admitCheck(env(), c))
			}
		}
	case *wire.TxnRequest:
		for _, op := range args.Ops {
			if op != nil && op.Service != nil && !deletes(op.Service.Verb) {
				err = cmp.Or(err, AdmitForwarded(&wire.RegisterRequest{Service: &op.Service.Service}, rights, olderServer))
			}
			if op != nil && op.Check != nil && !deletes(op.Check.Verb) {
				err = cmp.Or(err, AdmitForwarded(&wire.RegisterRequest{Check: &op.Check.Check}, rights, olderServer))
			}
		}
	case *wire.ConfigEntryRequest:
		if args.Entry != nil {
			err = admitEntry(env(), args.Entry)
		}
	case *wire.ACLTokenSetRequest:
		err = admitToken(env(), &args.ACLToken)
	case *wire.ACLAuthMethodSetRequest:
		err = admitAuthMethod(env(), &args.AuthMethod)
	}
	return err
}

func admitToken(env *Env, t *wire.ACLToken) error {
	if t.Name == "" {
		return nil
	}
	return env.requireSupport("a token's Name", tokenNamesSince)
}

func admitAuthMethod(env *Env, m *wire.ACLAuthMethod) error {
	if m.TokenNameFormat == "" {
		return nil
	}
	return env.requireSupport("TokenNameFormat", tokenNamesSince)
}

// admitPorts prepares a service's named ports for the log. In a cluster with older servers, a sidecar offers only its default port.
func admitPorts(env *Env, s *wire.NodeService) error {
	if len(s.Proxy.LocalServicePorts) > 0 && !env.allServersSupport(meshPortsSince) {
		s.Proxy.LocalServicePorts = nil
	}
	return admitUpstreams(env, s)
}

func hasDestinationPort(s *wire.NodeService) bool {
	return slices.ContainsFunc(s.Proxy.Upstreams, func(u wire.Upstream) bool { return u.DestinationPort != "" })
}

func admitUpstreams(env *Env, s *wire.NodeService) error {
	if hasDestinationPort(s) {
		return env.requireSupport("an upstream's DestinationPort", meshPortsSince)
	}
	return nil
}

// comparesPorts returns the ComparePorts field for a log entry that writes a service.
func comparesPorts(env *Env, node string, s *wire.NodeService) bool {
	if len(s.Ports) == 0 {
		if stored := env.View.StoredService(node, s.ID); stored == nil || len(stored.Ports) == 0 {
			return false
		}
	}
	return env.allServersSupport(servicePortsSince)
}

// admitCheck returns an error if a server would ignore the session that a check tracks. Consul's servers may store the registered
// status even while the session exists, so with one of them, the leader writes the derived status into the log entry.
func admitCheck(env *Env, c *wire.HealthCheck) error {
	if c.Definition.SessionName == "" {
		return nil
	}
	if !env.forwarding && !env.allServersSupport(noConsulRelease) {
		env.View.ApplyActiveSession(c)
	}
	return env.requireSupport("a check's SessionName", sessionChecksSince)
}
