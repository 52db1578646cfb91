package http

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
)

// Config configures the listener, and connects it with the other actors.
type Config struct {
	Logger *zap.Logger // required

	// Addrs are the addresses for HTTP, TLSAddrs those for HTTPS: host:port, or unix:// and a
	// path.
	Addrs, TLSAddrs []string
	// TLS is the configuration for HTTPS. Required with TLSAddrs.
	TLS *tls.Config
	// OwnConns has the connections of this agent itself, for its watches. Optional.
	OwnConns chan net.Conn
	// Socket sets the owner and the permissions of unix sockets.
	Socket listener.SocketFile
	// Listen opens the sockets. Default: net.Listen and listener.ListenUnix.
	Listen func(network, address string) (net.Listener, error)

	// Invoker executes reads, writes and operations, on this server or on the one that can.
	// Required.
	Invoker *dispatch.Invoker

	// Memory is for large requests and answers. nil: they have no limit.
	Memory *memory.Budget

	// The actors that some routes ask directly. Required, except GossipWAN and Raft on client
	// agents.
	Certs                ask.Address[messages.Certs]
	Event                ask.Address[messages.Event]
	GossipLAN, GossipWAN ask.Address[messages.Gossip]
	Health               ask.Address[messages.Health]
	Leave                ask.Address[messages.Leave]
	Local                ask.Address[messages.Local]
	Logs                 ask.Address[messages.Logs]
	Raft                 ask.Address[messages.Raft]
	Supervisor           ask.Address[messages.Supervisor]
	Tokens               ask.Address[messages.Tokens]

	// Audit is the address for answered requests. Optional: there is no audit log.
	Audit ask.Address[messages.Audit]
	// Conditions receives the failures of the audit log. Optional.
	Conditions condition.Reporter
	// Mesh knows the proxies that this agent configures. Required with HasMesh.
	Mesh    ask.Address[messages.Mesh]
	HasMesh bool

	// The state that the gossip actors and the raft actor publish. WANView and RaftStatus are nil
	// on client agents.
	LANView, WANView *messages.Published[messages.PoolView]
	RaftStatus       *messages.Published[messages.RaftStatus]
	// LocalView has the services and checks that are registered at this agent. Required.
	LocalView *messages.Published[messages.LocalView]
	// TokenView has the agent's own tokens, for requests without one. Optional.
	TokenView *messages.Published[messages.AgentTokens]
	// Credentials are empty unless the agent is part of a secure cluster. Optional.
	Credentials *messages.Published[enroll.Credentials]

	// Events has the newest user events. Required.
	Events *messages.Published[messages.EventView]
	// DNS explains DNS queries. Required for that.
	DNS *messages.Published[messages.DNSResponder]

	Facts  Facts
	Limits Limits
	UI     messages.UIConfig
	// ParseHCL is for ui.Config. Optional.
	ParseHCL func(source string, text []byte) (map[string]any, error)

	// Settings are in force until the first Reconfigure.
	Settings messages.HTTPConfig
	// AllowWriteFrom are the networks from which a client may send requests other than GET, HEAD
	// and OPTIONS (http_config.allow_write_http_from). Default: all networks.
	AllowWriteFrom []netip.Prefix
	// BlockEndpoints are prefixes of paths that are refused (http_config.block_endpoints).
	BlockEndpoints []string
	// DiscoveryMaxStale allows stale answers up to this age to reads of the catalog and of health
	// that ask for no consistency mode (discovery_max_stale). Default: none.
	DiscoveryMaxStale time.Duration
	// TranslateWANAddrs shows the WAN addresses of nodes and services of other datacenters, if
	// they have one (translate_wan_addrs).
	TranslateWANAddrs bool
	// UnprintablePaths accepts control characters and invisible characters in paths
	// (disable_http_unprintable_char_filter). Spaces of all kinds are accepted in any case: keys
	// that were written in a transaction or restored from a snapshot may have them.
	UnprintablePaths bool
	// ValidateKeys rejects writes to KV keys with a ".." segment or with surrounding spaces (disable_kv_key_validation = false).
	ValidateKeys bool
	// Defaults holds the ACL and intention defaults in effect. nil: ACLs are off, and intentions allow by default.
	Defaults *defaults.Current
	// EnableDebug serves /debug/pprof/ even if ACLs do not deny by default.
	EnableDebug bool

	// ParseLogFilter compiles a filter for the log stream. Required.
	ParseLogFilter func(context.Context, string) (messages.LogFilter, error)

	// Metrics has the metrics for /v1/agent/metrics. Required.
	Metrics Metrics

	// Served counts the requests. Optional.
	Served *listener.Counter
	// Tracer is the source of message traces. Required for them.
	Tracer *msgtrace.Tracer
	// LeavePlan is shown in the web interface.
	LeavePlan []messages.LeaveProgress
}

// Metrics gives access to the metrics of the agent.
type Metrics interface {
	// DisplayMetrics returns the newest complete interval, to be shown as JSON.
	DisplayMetrics(http.ResponseWriter, *http.Request) (any, error)
	// Stream passes each interval to the encoder when the interval ends. It returns when the
	// context ends or the encoder fails.
	Stream(context.Context, metrics.Encoder)
	// Prometheus returns the exporter for the Prometheus format, or nil if
	// telemetry.prometheus_retention_time is not positive.
	Prometheus() metric.Exporter
}

// Facts are properties of the agent that do not change while it runs.
type Facts struct {
	NodeName    string
	NodeID      string
	Datacenter  string
	Domains     []string // the zones of DNS
	Server      bool
	Bootstrap   bool
	Version     string // version of Consul whose API this agent has: 1.19.2
	OwnVersion  string // version of this program
	Revision    string // short commit hash
	BuildDate   string // RFC 3339
	Connect     bool   // the certificate authority of the service mesh is enabled
	GRPCPort    int    // -1: there is none
	GRPCTLSPort int    // the same with TLS
}

// Limits are the limits on requests. A limit of 0 gets its default.
type Limits struct {
	// MaxRequests limits the requests in flight, blocking queries included.
	MaxRequests int
	// MaxWrites limits the requests in flight that may change something.
	MaxWrites int
	// MaxHeaderBytes limits the size of the request line and the headers together.
	MaxHeaderBytes int
	// ReadHeaderTimeout limits the time to send the request line and the headers (http_config.read_header_timeout).
	ReadHeaderTimeout time.Duration
	// HandshakeTimeout limits the TLS handshake, as ReadHeaderTimeout also does (limits.https_handshake_timeout). Optional.
	HandshakeTimeout time.Duration
	// BodyTimeout limits the time to receive a body, or each part of a snapshot (http_config.read_timeout).
	BodyTimeout time.Duration
	// WriteTimeout limits the time to send each part of a response: a client may read slowly, but must make progress
	// (http_config.write_timeout).
	WriteTimeout time.Duration
	// IdleTimeout limits the time between two requests on a connection (http_config.idle_timeout). Default: none.
	IdleTimeout time.Duration
	// KVMaxValueSize limits the size of a value of the KV store (kv_max_value_size).
	KVMaxValueSize int64
	// TxnMaxReqLen limits the size of a transaction (limits.txn_max_req_len). The limit is
	// KVMaxValueSize if that is larger. It applies to all values together, without their base64, and
	// to the rest of the body, so that a value that can be written alone fits into a transaction.
	TxnMaxReqLen int64
	// TxnMaxOps is how many operations a transaction may have (limits.txn_max_ops).
	TxnMaxOps int
	// ServiceMaxMeta is how many pairs of metadata a service may have (limits.service_max_meta); 0: as many as in Consul.
	ServiceMaxMeta int
	// MaxBodyBytes limits the size of any other body (limits.http_max_request_body_size).
	MaxBodyBytes int64
}

// DefaultLimits returns the defaults. They are Consul's, if Consul has the limit.
func DefaultLimits() Limits {
	return Limits{
		MaxRequests:       32768, // each client with a blocking query needs one, and a datacenter has many clients
		MaxWrites:         512,   // more writes would only wait for the raft log
		MaxHeaderBytes:    64 << 10,
		ReadHeaderTimeout: 5 * time.Second,
		BodyTimeout:       2 * time.Minute,
		WriteTimeout:      2 * time.Minute,
		KVMaxValueSize:    512 << 10,
		TxnMaxReqLen:      512 << 10,
		TxnMaxOps:         128,
		MaxBodyBytes:      1 << 20,
	}
}

// maxTxn returns the limit for transactions.
func (l *Limits) maxTxn() int64 { return max(l.TxnMaxReqLen, l.KVMaxValueSize) }

// setDefaults replaces each limit that is 0 by its default.
func (l *Limits) setDefaults() {
	d := DefaultLimits()
	l.MaxRequests = cmp.Or(l.MaxRequests, d.MaxRequests)
	l.MaxWrites = cmp.Or(l.MaxWrites, d.MaxWrites)
	l.MaxHeaderBytes = cmp.Or(l.MaxHeaderBytes, d.MaxHeaderBytes)
	l.ReadHeaderTimeout = cmp.Or(l.ReadHeaderTimeout, d.ReadHeaderTimeout)
	l.BodyTimeout = cmp.Or(l.BodyTimeout, d.BodyTimeout)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, d.WriteTimeout)
	l.KVMaxValueSize = cmp.Or(l.KVMaxValueSize, d.KVMaxValueSize)
	l.TxnMaxReqLen = cmp.Or(l.TxnMaxReqLen, d.TxnMaxReqLen)
	l.TxnMaxOps = cmp.Or(l.TxnMaxOps, d.TxnMaxOps)
	l.MaxBodyBytes = cmp.Or(l.MaxBodyBytes, d.MaxBodyBytes)
}
