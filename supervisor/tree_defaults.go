package supervisor

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/inherit"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) inherit() actor.Producer {
	return inherit.New(inherit.Config{
		Logger: b.logger(inherit.Name), Conditions: b.reporter(inherit.Name), DataDir: b.cfg.DataDir,
		Configured: b.configuredDefaults(), Inherited: b.cfg.Inherited, Current: b.defaults, LAN: &b.lan,
		Interval: b.tokenInterval, Tokens: &b.tokens, Local: &b.local,
		Call: func(ctx context.Context, s messages.Server, method string, args wire.Request, reply any) error {
			return b.pool.Call(ctx, b.pool.Locate(s.Datacenter, s.Addr.String()), method, args, reply)
		},
	})
}

// configuredDefaults returns the defaults that follow from this agent's own configuration.
func (b *builder) configuredDefaults() defaults.Settings {
	c := &b.cfg
	return defaults.Settings{
		ACLs: c.ACL.Enabled, DenyRequests: c.ACL.Enabled && !c.ACL.DefaultAllow(), DenyIntentions: c.HTTP.DenyIntentions,
		GuardEnvoyOverrides: c.Connect.GuardEnvoyOverrides, GuardSharedRouting: c.Connect.GuardSharedRouting,
	}
}

// inheritedDefaults returns nil if the agent's configuration sets all defaults.
func (b *builder) inheritedDefaults() *defaults.Current {
	if !b.has(inherit.Name) {
		return nil
	}
	return b.defaults
}

// mayHaveACLs reports whether ACLs are enabled on this agent whenever they are on its servers.
func (b *builder) mayHaveACLs() bool { return b.cfg.ACL.Enabled || b.cfg.Inherited.ACLs }
