package supervisor

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Config is the whole configuration of an agent. The caller has checked its values and
// filled in the defaults. The actors read no flags, files or environment variables for
// it.
type Config struct {
	Logger     *zap.Logger   // the root logger; required
	LogControl *logs.Control // the control that belongs to the logger; required

	Settings messages.Reconfigure // those that a reload can change, as they are at the start

	Node   Node
	Server bool // false: this is a client agent

	// DataDir is the directory for the state; empty: everything stays in memory.
	DataDir string
	// Memory is how many bytes the process can plan with; 0: not known.
	Memory int64
	// RequestMemory is how many bytes large requests and answers may use together; 0: the default.
	RequestMemory int64
	// KeyHistory is how many bytes a server uses for earlier versions of keys; 0: none.
	KeyHistory int
	// KeyHistoryPrefixes lists the key prefixes whose history includes previous values.
	KeyHistoryPrefixes []string

	LAN, WAN       messages.PoolConfig // only servers have a WAN pool
	Encrypt        messages.EncryptConfig
	ServerRPC      ServerRPC
	ServerAlsoBind []netip.Addr // more addresses for ServerRPC, like messages.PoolConfig.AlsoBind
	Raft           messages.RaftConfig
	Log            RaftLog
	Queries        messages.QueryConfig
	Services       Services
	ACL            messages.ACLConfig
	Inherited      defaults.Inherited // the settings that a client agent takes from its servers; default: none
	Connect        Connect
	DNS            DNS
	HTTP           HTTP
	GRPC           GRPC
	RPC            RPC
	Sockets        messages.SocketFile
	Version        Version

	Federation messages.FederationConfig

	// Introductions says which new client agents get their configuration from this server (auto_config). nil: none.
	Introductions *Introductions
	// Given is what this client agent has got from the servers in the same way. nil: nothing.
	Given *Given
	// Secure is set if the cluster manages this agent's credentials.
	Secure *Secure

	Autopilot     wire.AutopilotConfig // the settings of a new datacenter
	ConfigEntries []wire.ConfigEntry   // that a new leader writes where they are missing

	Coordinates messages.CoordinateConfig

	Audit         io.Writer       // the file of the audit log; nil: there is none
	RemoteExec    bool            // run the programs of consul exec
	Peering       bool            // exchange services with other clusters
	HostMetrics   bool            // report the memory, the processors and the disk
	HealthMetrics bool            // as the leader, report each service's instances by status
	CertTelemetry certs.Telemetry // metrics and log lines about expiring certificates

	TranslateWANAddrs bool // answer with WAN addresses for other datacenters

	RejoinAfterLeave bool
	BootstrapIgnored bool // bootstrap mode is configured, but Raft.Bootstrap is off because this secure server knows others
	AwaitRestore     bool // a new cluster waits for a snapshot restore; only for servers

	// Risks lists the settings that the status shows as advice. Optional.
	Risks []statusrpc.Risk

	// Rights returns what a caller may do. Optional: every known caller may do everything.
	Rights func(acl.Caller) acl.Rights

	// ReloadContext reads the configuration again, on its own goroutine. Its definitions are applied completely or not at all. Calls
	// never overlap, so it should return when its context is canceled, which happens if it keeps a later reload waiting. Optional.
	ReloadContext func(context.Context) (*messages.Reconfigure, messages.ReloadReport, error)

	// WatchFiles returns the configuration files whose changes lead to a reload. It is called on
	// goroutines. Optional: a change is not noticed.
	WatchFiles func() ([]string, error)

	// Trace is called with each event of the tree, on the goroutine of the root.
	// Optional.
	Trace func(Event)
}

// Node describes this agent as a node of the catalog.
type Node struct {
	Name              string
	ID                string
	Datacenter        string
	PrimaryDatacenter string
	Address           string // where other agents reach it
	TaggedAddresses   map[string]string
	Locality          *wire.Locality // nil: unknown
}

// Version describes this program.
type Version struct {
	Compat   string // the version of Consul whose API it has
	Own      string
	Revision string
	Date     string // RFC 3339
}

// ServerRPC has the settings of the listener on port 8300.
type ServerRPC struct {
	Bind, Advertise   string // host:port
	AlsoLoopback      bool   // also listen on 127.0.0.1; Bind must then be a different, specific address
	MaxConnsPerClient int
	HandshakeTimeout  time.Duration
	NoSubscriptions   bool // Consul's client agents may not subscribe to changes
}

// RaftLog has the settings for the log of raft on the disk.
type RaftLog struct {
	SegmentSize int // bytes of each file
	// RejoinAgeMax is how long a server may have been away that starts again. 0: for ever.
	RejoinAgeMax time.Duration
}

// Services has the settings for services and checks.
type Services struct {
	messages.RegistrationConfig
	messages.CheckConfig
	DockerHost string // as in DOCKER_HOST
}

// Introductions says how new client agents prove that they belong to the cluster.
type Introductions struct {
	Method     *wire.ACLAuthMethod // for their JWTs
	Assertions []string            // what the claims must say
}

// Connect has the settings of the certificate authority of the service mesh.
type Connect struct {
	Enabled   bool
	ClusterID string         // a UUID; empty: a new one
	Provider  string         // consul or vault; empty: consul
	Config    map[string]any // of the authority, such as the lifetime of certificates

	VaultSecretDirs     []string // where a Vault login may read its secret, in addition to the usual directories
	GuardEnvoyOverrides bool     // Lua, Wasm and raw Envoy configuration need mesh:write
	GuardSharedRouting  bool     // mesh gateways and intercepted addresses need mesh:write
}

// DNS has the settings of the listener on port 8600.
type DNS struct {
	Addrs             []string
	Domain, AltDomain string
}

// HTTP has the settings of the listener on port 8500.
type HTTP struct {
	Addrs, TLSAddrs   []string       // host:port, or unix:// and a path
	AllowWriteFrom    []netip.Prefix // the networks whose clients may write; empty: all
	BlockEndpoints    []string       // prefixes of the paths that are not served
	DiscoveryMaxStale time.Duration
	MaxHeaderBytes    int           // 0: the default of the listener
	HandshakeTimeout  time.Duration // for TLS; 0: the default
	ReadHeaderTimeout time.Duration // 0: HandshakeTimeout
	ReadTimeout       time.Duration // for a request body; 0: the default
	WriteTimeout      time.Duration // for each part of a response; 0: the default
	IdleTimeout       time.Duration // between requests; 0: none
	MaxBodyBytes      int64         // for bodies other than KV values, transactions and snapshots; 0: the default
	ValidateKeys      bool          // reject new KV keys with ".." segments or surrounding spaces
	KVMaxValueSize    int64         // bytes; 0: the default
	TxnMaxReqLen      int64         // bytes; 0: the default
	TxnMaxOps         int           // operations of a transaction; 0: the default
	UnprintablePaths  bool          // accept paths with characters that are not printable
	DenyIntentions    bool          // deny connections between services that no intention matches
	UI                messages.UIConfig
	EnableDebug       bool
	Metrics           Metrics

	// ParseHCL reads the config entries that users enter in the web interface. Optional.
	ParseHCL func(source string, text []byte) (map[string]any, error)
}

// Metrics provides the metrics of the agent; see actors/http.
type Metrics interface {
	DisplayMetrics(http.ResponseWriter, *http.Request) (any, error)
	Stream(context.Context, metrics.Encoder)
	Prometheus() metric.Exporter
}

// GRPC has the settings of the listener for gRPC.
type GRPC struct {
	Plain, Secure Port // without TLS and with
	messages.GRPCConfig
	MaxConnsPerClient int  // unauthenticated connections from one address; 0: no limit
	NoXDSBalancing    bool // servers do not balance xDS streams among themselves

	// Bound receives the addresses of the sockets; see grpc.Config. Optional.
	Bound *messages.Published[[2][]net.Addr]
}

// Port has the addresses of one of its ports.
type Port = grpc.Port

// RPC has the settings of the listener on port 8400.
type RPC struct {
	Listeners []messages.Listener
	Explicit  bool // the user has set these addresses, so an address that is in use is an error, and http_config does not restrict them
}

// source returns the bind address, which is also the source of connections to servers. It is the zero value unless there is exactly one.
func (s ServerRPC) source() netip.Addr {
	if s.AlsoLoopback {
		return netip.Addr{}
	}
	addr, _ := netip.ParseAddrPort(s.Bind)
	return addr.Addr()
}

// port returns the advertised port, or 0 if there is none.
func (s ServerRPC) port() uint16 {
	addr, err := netip.ParseAddrPort(s.Advertise)
	if err != nil {
		return 0
	}
	return addr.Port()
}
