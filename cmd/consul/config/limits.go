package config

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Limits has the limits for each client.
type Limits struct {
	HTTPMaxConnsPerClient int `config:"http_max_conns_per_client"`  // 0 means no limit
	GRPCMaxConnsPerClient int `config:"grpc_max_conns_per_client"`  // counts only unauthenticated connections; 0 means no limit
	HTTPMaxBodySize       int `config:"http_max_request_body_size"` // bytes
	// HTTPSHandshakeTimeout limits the TLS handshake of an HTTPS connection. It is also the default of HTTP.ReadHeaderTimeout.
	HTTPSHandshakeTimeout time.Duration `config:"https_handshake_timeout"`
	// RPCHandshakeTimeout limits the TLS handshake of a new connection to port 8300, and the time until its first byte, which
	// selects the protocol.
	RPCHandshakeTimeout  time.Duration          `config:"rpc_handshake_timeout"`
	RPCMaxConnsPerClient int                    `config:"rpc_max_conns_per_client"` // 0 means no limit
	Requests             messages.RequestLimits `config:"."`
	RequestMemory        int                    `config:"request_memory"`    // bytes; 0 means the default
	KVMaxValueSize       int                    `config:"kv_max_value_size"` // bytes
	KVHistorySize        int                    `config:"kv_history_size"`   // bytes
	TxnMaxReqLen         int                    `config:"txn_max_req_len"`   // bytes; the limit is KVMaxValueSize if that is more
	TxnMaxOps            int                    `config:"txn_max_ops"`       // 1 to wire.MaxTxnOps
	KVHistoryPrefixes    []string               `config:"kv_history_prefixes"`
}

// requestLimits checks the limits of requests, and what the files register against them. Consul accepts a rate of 0, and then refuses every request.
func (r *resolver) requestLimits() {
	if n := r.Limits.TxnMaxOps; n > wire.MaxTxnOps {
		r.bad("limits.txn_max_ops", "cannot be %d. Must be at most %d", n, wire.MaxTxnOps)
	}
	for _, s := range r.Services {
		if err := wire.CheckMetaPairs(s.Meta, r.ServiceMaxMeta); err != nil {
			r.bad("services", "has %s with an invalid meta: %v", s.Name, err)
		}
	}
	l := &r.Limits.Requests
	if l.Mode == "" {
		l.Mode = "disabled"
	}
	if !slices.Contains([]string{"disabled", "permissive", "enforcing"}, l.Mode) {
		r.bad("limits.request_limits.mode", "cannot be %q. Must be disabled, permissive or enforcing", l.Mode)
	}
	for key, rate := range map[string]float64{"limits.request_limits.read_rate": l.ReadRate, "limits.request_limits.write_rate": l.WriteRate} {
		if rate == 0 && l.Mode != "disabled" {
			r.bad(key, "cannot be 0. Must be positive, or -1 for no limit")
		}
	}
}

// noTimeout stands for a disabled timeout. Twice its value still fits into a time.Duration.
const noTimeout = 100 * 365 * 24 * time.Hour

// httpTimeouts replaces disabled read and write timeouts with noTimeout, because the listener takes 0 for its default.
func (r *resolver) httpTimeouts() {
	for _, timeout := range []*time.Duration{&r.HTTP.ReadTimeout, &r.HTTP.WriteTimeout} {
		if *timeout == 0 || *timeout > noTimeout {
			*timeout = noTimeout
		}
	}
}
