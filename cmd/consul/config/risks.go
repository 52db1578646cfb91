package config

import (
	"fmt"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// Risks returns the settings that can lose data or widen access. `consul status` shows them as advice.
func (r *Runtime) Risks() []statusrpc.Risk { return r.risks }

// warnRisk is warn for a risky setting.
func (r *resolver) warnRisk(key, format string, args ...any) {
	r.warn(key, format, args...)
	r.risk(key, fmt.Sprintf(format, args...))
}

func (r *resolver) risk(key, text string) {
	r.risks = append(r.risks, statusrpc.Risk{Key: key, Text: text})
}

// exposure records a wildcard bind address on a public host, unless the agent authenticates its peers.
func (r *resolver) exposure() {
	if r.chosen.Exposed && !r.authenticatesPeers() {
		r.risk("bind_addr", "the agent's cluster ports are also open on its host's public address; pass -bind with a private address or an interface name")
	}
}
