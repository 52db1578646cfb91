package supervisor

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/coordinate"
	"github.com/actor-consul/consul/actors/agent/event"
	"github.com/actor-consul/consul/actors/agent/job"
	"github.com/actor-consul/consul/actors/agent/local"
	"github.com/actor-consul/consul/actors/connect/mesh"
	"github.com/actor-consul/consul/actors/health"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) localState() actor.Producer {
	n, s := b.cfg.Node, b.cfg.Services
	cfg := local.Config{
		Logger:             b.logger(local.Name),
		Node:               b.node(),
		Server:             b.cfg.Server,
		Secure:             b.cfg.Secure != nil,
		Services:           b.cfg.Settings.Services,
		Checks:             b.cfg.Settings.Checks,
		SkippedFiles:       b.cfg.Settings.SkippedFiles,
		Restarted:          b.restarted,
		LAN:                b.address(toLAN, local.Name),
		Conditions:         b.reporter(local.Name),
		RegistrationConfig: s.RegistrationConfig,
		DataDir:            b.absoluteDataDir(),
		View:               &b.local,
		Health:             b.address(toHealth, local.Name),
		Certs:              b.address(toCerts, local.Name),
		Pool:               &b.lan,
		Tokens:             &b.tokens,
		Read: func(ctx context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
			return local.ReadNode(ctx, b.access(local.Name), n.Datacenter, n.Name)
		},
		HidesServices: b.hidesServices,
		Register:      b.registerLocal,
		Deregister:    b.deregisterLocal,
		Report: func(ctx context.Context, r *wire.RegisterRequest) error {
			return dispatch.Write(ctx, b.access(local.Name), endpoint.ReportCheck, r, new(struct{}))
		},
	}
	if b.mayHaveACLs() && b.cfg.Rights == nil {
		cfg.InspectToken, cfg.TokenInterval = b.inspectToken, b.tokenInterval
	}
	if s.CentralConfig {
		cfg.FollowCentral = func(ctx context.Context, token string, args *wire.ServiceConfigRequest, deliver func(*wire.ServiceConfigResponse, error)) {
			local.FollowCentral(ctx, b.follower, token, args, deliver)
		}
	}
	return local.New(cfg)
}

// node returns this agent as the catalog has it.
func (b *builder) node() *wire.Node {
	n := b.cfg.Node
	return &wire.Node{
		ID: n.ID, Node: n.Name, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: n.TaggedAddresses, Meta: b.cfg.Settings.NodeMeta, Locality: n.Locality,
	}
}

func (b *builder) event() actor.Producer {
	return event.New(event.Config{
		Logger:   b.logger(event.Name),
		NodeName: b.cfg.Node.Name,
		LAN:      b.address(toLAN, event.Name),
		Local:    &b.local,
		Events:   &b.events,
		Jobs:     b.address(toJob, event.Name),
		Orders:   b.address(toLocal, event.Name),

		Datacenter: b.cfg.Node.Datacenter,
		FireRemote: func(ctx context.Context, args *wire.EventFireRequest) error {
			return dispatch.Do(ctx, b.invoker.As(acl.Token(args.TokenSecret())), dispatch.EventFire, args, new(wire.EventFireResponse))
		},
	})
}

func (b *builder) job() actor.Producer {
	access := func() dispatch.Access {
		return b.invoker.As(b.callerFor(messages.TokenForAgent, messages.TokenForRequests))
	}
	return job.New(job.Config{
		Logger:   b.logger(job.Name),
		NodeName: b.cfg.Node.Name,
		Read: func(ctx context.Context, key string, stale bool) ([]byte, error) {
			return job.ReadKey(ctx, access(), &wire.KeyRequest{Datacenter: b.cfg.Node.Datacenter, Key: key, QueryOptions: wire.QueryOptions{AllowStale: stale}})
		},
		Write: func(ctx context.Context, session, key string, value []byte) error {
			return job.WriteKey(ctx, access(), &wire.KVSRequest{
				Datacenter: b.cfg.Node.Datacenter, Op: wire.KVLock, DirEnt: wire.DirEntry{Key: key, Value: value, Session: session},
			})
		},
	})
}

func (b *builder) coordinates() actor.Producer {
	cfg := coordinate.Config{
		Conditions:       b.reporter(coordinate.Name),
		Logger:           b.logger(coordinate.Name),
		NodeName:         b.cfg.Node.Name,
		Datacenter:       b.cfg.Node.Datacenter,
		LAN:              &b.lan,
		Raft:             b.address(toRaft, coordinate.Name),
		CoordinateConfig: b.cfg.Coordinates,
	}
	if !cfg.Disabled {
		cfg.Send = func(ctx context.Context, args *wire.CoordinateUpdateRequest) error {
			return dispatch.Do(ctx, b.access(coordinate.Name), dispatch.CoordinateUpdate, args, &struct{}{})
		}
	}
	return coordinate.New(cfg)
}

// orDefaultToken replaces a caller without a token by the agent's default token.
func (b *builder) orDefaultToken(c acl.Caller) acl.Caller {
	if c == acl.Token("") {
		return b.callerFor(messages.TokenForRequests)
	}
	return c
}

func (b *builder) health() actor.Producer {
	s, log := b.cfg.Services, b.logger(health.Name).Named("agent").Named(health.Name)
	cfg := health.Config{
		Logger:   b.logger(health.Name),
		View:     &b.local,
		Local:    b.address(toLocal, health.Name),
		NodeName: b.cfg.Node.Name,
		WatchNode: func(ctx context.Context, caller acl.Caller, node string, deliver func(health.NodeChecks, error)) {
			health.WatchNode(ctx, b.follower, b.orDefaultToken(caller), b.cfg.Node.Datacenter, node, deliver)
		},
		OutputMaxSize: s.OutputMaxSize,
		DockerHost:    s.DockerHost,
		TLSDir:        s.CheckTLSDir,
		Guard:         func(produce actor.Producer) actor.Producer { return guarded(produce, log, &b.healthActivity) },
	}
	if b.mayHaveACLs() {
		cfg.Allows = func(c acl.Caller, r acl.Right) bool { return b.invoker.As(b.orDefaultToken(c)).Rights().Allows(r) }
	}
	if s.AgentTLS {
		cfg.TLS, cfg.TLSServerName = b.keychain.Checks, s.TLSServerName
	}
	return health.New(cfg)
}

// definitionsBudget is the time limit for storing new definitions on disk.
const definitionsBudget = 30 * time.Second

// reload returns the function that reads the configuration again and applies its
// certificates and definitions. If one of them cannot be applied, the rest of the
// configuration is not applied either. It is nil if this agent has no configuration to
// read.
func (b *builder) reload() func(context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
	read := b.cfg.ReloadContext
	if read == nil {
		return nil
	}
	return func(reading context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
		settings, report, err := read(reading)
		if err != nil {
			return nil, messages.ReloadReport{}, err
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(reading), definitionsBudget)
		defer cancel()
		if report.Certificates, err = b.reloadCertificates(ctx, settings.TLS); err != nil {
			return nil, messages.ReloadReport{}, err
		}
		defined := &messages.ReplaceDefinitions{Services: settings.Services, Checks: settings.Checks, SkippedFiles: settings.SkippedFiles}
		if _, err := ask.Do(ctx, b.address(toLocal, Name), defined); err != nil {
			return nil, messages.ReloadReport{}, err
		}
		b.invoker.Limit(settings.Requests)
		b.override(ctx, settings.Overrides, &report)
		return settings, report, nil
	}
}

func (b *builder) mesh() actor.Producer {
	log := b.logger(mesh.Name).Named("agent").Named(mesh.Name)
	return mesh.New(mesh.Config{
		Logger: b.logger(mesh.Name), Server: b.cfg.Server, Node: b.node(), Datacenter: b.cfg.Node.Datacenter, DefaultDeny: b.cfg.HTTP.DenyIntentions,
		Inherited: b.inheritedDefaults(), CentralConfig: b.cfg.Services.CentralConfig, Domains: b.cfg.DNS.Domain + " " + b.cfg.DNS.AltDomain,
		Local: &b.local, Tokens: &b.tokens, Watches: b.follower, Invoker: b.invoker, Certs: b.address(toCerts, mesh.Name), NoBalancing: b.cfg.GRPC.NoXDSBalancing,
		Conditions: b.reporter(mesh.Name), DataDir: b.absoluteDataDir(),
		Report: func(ctx context.Context, args *wire.ProxyErrorsRequest) error {
			return dispatch.Do(ctx, b.access(mesh.Name), operations.ReportProxyErrors, args, &struct{}{})
		},
		Guard: func(produce actor.Producer) actor.Producer { return guarded(produce, log, &b.meshActivity) },
	})
}
