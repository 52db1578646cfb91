package config

import (
	"net/netip"
	"reflect"
	"time"

	policies "github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Runtime is the complete configuration of an agent, checked and resolved. Fields with a tag have the values of keys:
// addresses are in canonical form, templates are evaluated, and defaults that depend on other keys or on the host are set.
// Fields without a tag are derived from several keys. A Runtime is never changed after Load has returned it.
type Runtime struct {
	// Dev is -dev: the agent keeps its state in memory and writes nothing to disk. DataDir is then empty.
	Dev bool

	messages.RaftConfig         `config:"."` // Bootstrap also for bootstrap_expect = 1; BootstrapExpect is 0, or at least 2; ReadReplica is false for a server that elects itself
	messages.QueryConfig        `config:"."` // DefaultQueryTime is at most MaxQueryTime
	messages.RegistrationConfig `config:"."`
	messages.EncryptConfig      `config:"."`
	messages.GRPCConfig         `config:"."`

	SecretFiles SecretFiles `config:"."` // their contents are in EncryptKey and ACL

	Server            bool              `config:"server"`
	Datacenter        string            `config:"datacenter"` // lower case
	PrimaryDatacenter string            `config:"primary_datacenter"`
	NodeName          string            `config:"node_name"` // never empty
	NodeID            string            `config:"node_id"`   // a lower-case UUID, or "" for the one in DataDir
	NodeMeta          map[string]string `config:"node_meta"`
	DataDir           string            `config:"data_dir"`
	Locality          Locality          `config:"locality"`

	// BindAddr is an IP address, and may be 0.0.0.0 or ::. The others are addresses that other agents can connect to.
	BindAddr             string            `config:"bind_addr"`
	AdvertiseAddr        string            `config:"advertise_addr"`
	AdvertiseAddrIPv4    string            `config:"advertise_addr_ipv4"` // "" if there is none
	AdvertiseAddrIPv6    string            `config:"advertise_addr_ipv6"`
	AdvertiseAddrWAN     string            `config:"advertise_addr_wan"`
	AdvertiseAddrWANIPv4 string            `config:"advertise_addr_wan_ipv4"`
	AdvertiseAddrWANIPv6 string            `config:"advertise_addr_wan_ipv6"`
	TaggedAddresses      map[string]string `config:"tagged_addresses"` // has lan and wan, and those of lan_ipv4, lan_ipv6, wan_ipv4 and wan_ipv6 that are known
	TranslateWANAddrs    bool              `config:"translate_wan_addrs"`

	// ClientAddr has the IP addresses and unix:// paths of client_addr, separated by spaces. To open listeners, use
	// DNSListeners, HTTPListeners, HTTPSListeners and RPCListeners.
	ClientAddr string    `config:"client_addr"`
	Addresses  Addresses `config:"addresses"`
	Ports      Ports     `config:"ports"`

	UnixSockets messages.SocketFile `config:"unix_sockets"`

	// The listeners for clients, empty if disabled. Each address of DNS is for TCP and UDP; the others may be TCP addresses
	// and unix sockets.
	DNSListeners   []messages.Listener // port 8600
	HTTPListeners  []messages.Listener // port 8500
	HTTPSListeners []messages.Listener // disabled by default

	GRPCListeners    []messages.Listener // disabled by default, except with -dev
	GRPCTLSListeners []messages.Listener // port 8503 of servers
	RPCListeners     []messages.Listener // port 8400

	// RPCRequired is true if the user has configured the RPC listener. It is then an error if its address is in use; for the
	// default address, the agent starts and retries in the background.
	RPCRequired bool
	// RPCRestricted is the reason why the default RPC listener is off or has other addresses than client_addr, or "".
	RPCRestricted string
	// GRPCRequired and GRPCTLSRequired are the same for the listeners for gRPC.
	GRPCRequired, GRPCTLSRequired bool

	// The addresses for server RPC, as ip:port: where the agent listens, and what it announces to other agents.
	ServerBind, ServerAdvertise string
	ServerLoopback              bool         // server RPC also listens on 127.0.0.1
	ServerAlsoBind              []netip.Addr // and on these addresses

	// WAN has no addresses on clients, and if WAN gossip is disabled.
	LAN messages.PoolConfig `config:"."`
	WAN messages.PoolConfig `config:".,wan"`

	SerfLAN string `config:"serf_lan"` // IP address to bind
	SerfWAN string `config:"serf_wan"`

	// Addresses of agents to join, with retries: host, host:port or a query to a provider.
	RetryJoin    []string `config:"retry_join" secret:"text"`
	RetryJoinWAN []string `config:"retry_join_wan" secret:"text"`

	// The same for the mesh gateways of the primary datacenter.
	PrimaryGateways         []string      `config:"primary_gateways" secret:"text"`
	PrimaryGatewaysInterval time.Duration `config:"primary_gateways_interval"`

	AwaitRestore       bool          `config:"await_restore"`
	RejoinAfterLeave   bool          `config:"rejoin_after_leave"`
	ServerRejoinAgeMax time.Duration `config:"server_rejoin_age_max"`

	// LeaveOnTerminate makes the agent leave the cluster on SIGTERM. As in Consul, the default is true for clients and false
	// for servers: a server that the service manager restarts must stay in the raft peer set.
	LeaveOnTerminate bool `config:"leave_on_terminate"`

	// SkipLeaveOnInterrupt makes the agent stop on SIGINT without leaving the cluster. The default is false for clients and
	// for servers: Ctrl-C leaves the cluster, as the "Run the Agent" page says. In Consul, the default for servers is true
	// since 0.7; operators who rely on that must set the key.
	SkipLeaveOnInterrupt bool `config:"skip_leave_on_interrupt"`

	TLS         messages.TLSConfig  `config:"tls"` // a key that a section does not set has the value of TLSDefaults
	TLSDefaults messages.TLSSection `config:"tls.defaults"`
	AutoConfig  AutoConfig          `config:"auto_config"`

	Secure        bool    `config:"secure"`          // also true with a JoinTokenFile
	JoinTokenFile string  `config:"join_token_file"` // see CredentialPath
	AgentCA       AgentCA `config:"agent_ca"`

	Protocol          int                  `config:"protocol"`
	RaftProtocol      int                  `config:"raft_protocol"`
	RaftSegmentSizeMB int                  `config:"raft_logstore.wal.segment_size_mb"` // 1 to 1024
	Autopilot         wire.AutopilotConfig `config:"autopilot"`

	LogLevel string `config:"log_level"` // trace, debug, info, warn or err
	LogJSON  bool   `config:"log_json"`
	LogFile  string `config:"log_file"`

	LogRotateDuration time.Duration `config:"log_rotate_duration"`
	LogRotateBytes    int           `config:"log_rotate_bytes"`
	LogRotateMaxFiles int           `config:"log_rotate_max_files"`

	EnableSyslog   bool   `config:"enable_syslog"`
	SyslogFacility string `config:"syslog_facility"`
	FacilityCode   int    // of SyslogFacility, by RFC 5424

	AutoReloadConfig  bool `config:"auto_reload_config"`
	DisableRemoteExec bool `config:"disable_remote_exec"`

	PidFile     string `config:"pid_file"`
	EnableDebug bool   `config:"enable_debug"`

	// Services and Checks are the definitions in files, including those under `service` and `check`.
	Services []Service `config:"services"`
	Checks   []Check   `config:"checks"`

	ServiceDirs  []string `config:"service_dirs"` // without those of -service-dir
	SkippedFiles []string // the invalid files in all service directories

	// Watches and ConfigEntries.Bootstrap are free in form. Handlers and BootstrapEntries are the same, checked.
	Watches          []map[string]any `config:"watches"`
	Handlers         []*messages.Watch
	ConfigEntries    Entries `config:"config_entries"`
	BootstrapEntries []wire.ConfigEntry

	AllChecks   messages.CheckConfig      `config:"."`
	Coordinates messages.CoordinateConfig `config:"."`

	Connect                Connect `config:"connect"`
	Peering                bool    `config:"peering.enabled"`
	DefaultIntentionPolicy string  `config:"default_intention_policy"` // allow, deny or ""

	XDSLoadBalancing bool            `config:"performance.enable_xds_load_balancing"`
	FeatureGates     map[string]bool `config:"feature_gates.bootstrap"`

	Limits Limits          `config:"limits"`
	Quotas messages.Quotas `config:"limits.quotas"`
	RPC    RPC             `config:"rpc"`
	ACL    ACL             `config:"acl"`
	HTTP   HTTP            `config:"http_config"`
	// WriteNetworks is HTTP.AllowWriteFrom, parsed: the networks from which HTTP clients may write. If empty, all clients may.
	WriteNetworks     []netip.Prefix
	UI                messages.UIConfig `config:"ui_config"`
	MetricsProvider   string            `config:"ui_config.metrics_provider"`
	MetricsProxy      MetricsProxy      `config:"ui_config.metrics_proxy"`
	DiscoveryMaxStale time.Duration     `config:"discovery_max_stale"` // 0 disables it
	// DisableHTTPUnprintableCharFilter accepts keys and names in the paths of requests that have control characters.
	DisableHTTPUnprintableCharFilter bool `config:"disable_http_unprintable_char_filter"`
	DisableKVKeyValidation           bool `config:"disable_kv_key_validation"`

	Domain    string             `config:"domain"`     // lower case, ends in a dot
	AltDomain string             `config:"alt_domain"` // like Domain, or ""
	DNS       messages.DNSConfig `config:"dns_config"`

	Telemetry Telemetry `config:"telemetry"`

	Audit     Audit      `config:"audit"`
	AuditFile *AuditFile // nil: there is no audit log

	settings settings // all keys as merged, before resolution; for Origin, Value and Diff

	enrollment *Enrollment    // see Args
	chosen     address.Choice // zero if the address is configured

	bootstrapIgnored bool
	fromServers      policies.Inherited
	risks            []statusrpc.Risk
}

// Entries has the config entries of the configuration.
type Entries struct {
	Bootstrap []map[string]any `config:"bootstrap"` // for a new leader to write where they are missing
}

// Addresses has the addresses of each listener as the configuration has them: lists separated by spaces, or "" for those of
// client_addr.
type Addresses struct {
	DNS   string `config:"dns"`
	HTTP  string `config:"http"`
	HTTPS string `config:"https"`
	RPC   string `config:"rpc"`

	GRPC    string `config:"grpc"`
	GRPCTLS string `config:"grpc_tls"`
}

// Ports has the ports of the listeners; -1 disables a listener.
type Ports struct {
	DNS     int `config:"dns"`
	HTTP    int `config:"http"`
	HTTPS   int `config:"https"`
	Server  int `config:"server"`
	SerfLAN int `config:"serf_lan"`
	SerfWAN int `config:"serf_wan"`
	RPC     int `config:"rpc"`
	GRPC    int `config:"grpc"`
	GRPCTLS int `config:"grpc_tls"`
}

// Connect has the settings for the service mesh.
type Connect struct {
	Enabled    bool           `config:"enabled"`
	CAProvider string         `config:"ca_provider"` // consul or vault
	CAConfig   map[string]any `config:"ca_config"`   // cluster_id, leaf_cert_ttl, ...

	VaultSecretDirs     []string `config:"vault_secret_dirs"`
	GuardEnvoyOverrides bool     `config:"envoy_overrides_require_mesh_write"`
	GuardSharedRouting  bool     `config:"shared_routing_requires_mesh_write"`

	ThroughGateways bool `config:"enable_mesh_gateway_wan_federation"`
}

// ACL has the settings of access control.
type ACL struct {
	messages.ACLConfig `config:"."`

	Policies []Policy `config:"bootstrap.policies"` // FirstPolicies, as they are written
	Tokens   []Token  `config:"bootstrap.tokens"`   // FirstTokens, as they are written

	// The agent's own tokens; empty: none.
	AgentToken       secret.Text `config:"tokens.agent"`
	DefaultToken     secret.Text `config:"tokens.default"`
	RecoveryToken    secret.Text `config:"tokens.agent_recovery"`
	ReplicationToken secret.Text `config:"tokens.replication"`
	DefinitionsToken secret.Text `config:"tokens.config_file_service_registration"`
	DNSToken         secret.Text `config:"tokens.dns"`
}

// RPC has the settings for port 8300 of servers.
type RPC struct {
	EnableStreaming bool `config:"enable_streaming"` // Consul's client agents may subscribe to changes
}

// MetricsProxy is the metrics proxy as files describe it.
type MetricsProxy struct {
	messages.MetricsProxy `config:"."`

	AddHeaders []map[string]any `config:"add_headers"` // Headers has them, checked
}

// HTTP has the settings for the HTTP listener.
type HTTP struct {
	ResponseHeaders map[string]string `config:"response_headers"`
	BlockEndpoints  []string          `config:"block_endpoints"`       // prefixes of paths
	AllowWriteFrom  []string          `config:"allow_write_http_from"` // networks, such as 10.0.0.0/8
	MaxHeaderBytes  int               `config:"max_header_bytes"`      // 0 means the listener's default

	ReadHeaderTimeout time.Duration `config:"read_header_timeout"` // 0 means Limits.HTTPSHandshakeTimeout
	ReadTimeout       time.Duration `config:"read_timeout"`
	WriteTimeout      time.Duration `config:"write_timeout"`
	IdleTimeout       time.Duration `config:"idle_timeout"` // 0 means none
}

// Telemetry has the settings for metrics.
type Telemetry struct {
	MetricsPrefix           string        `config:"metrics_prefix"`
	DisableHostname         bool          `config:"disable_hostname"`
	PrometheusRetentionTime time.Duration `config:"prometheus_retention_time"` // 0 disables Prometheus
	StatsiteAddress         string        `config:"statsite_address"`
	StatsdAddress           string        `config:"statsd_address"`
	PrefixFilter            []string      `config:"prefix_filter"` // "+" or "-" and the prefix of a name
	FilterDefault           bool          `config:"filter_default"`
	DogstatsdAddr           string        `config:"dogstatsd_addr"` // host:port, or unix:// and a path
	DogstatsdTags           []string      `config:"dogstatsd_tags"`
	EnableHostMetrics       bool          `config:"enable_host_metrics"`
	ServiceHealthMetrics    bool          `config:"enable_service_health_metrics"`
	RetryFailedConnection   bool          `config:"retry_failed_connection"` // start while such a server cannot be reached

	Certificate CertificateTelemetry `config:"certificate"`
}

// CertificateTelemetry holds the settings for reports about expiring certificates.
type CertificateTelemetry struct {
	Enabled          bool `config:"enabled"`
	CriticalDays     int  `config:"critical_threshold_days"`
	WarningDays      int  `config:"warning_threshold_days"`
	InfoDays         int  `config:"info_threshold_days"`
	ExcludeRenewable bool `config:"exclude_auto_renewable"`
}

// runtimeFields are the fields of Runtime that have the values of keys.
var runtimeFields = fieldsOf(reflect.TypeFor[Runtime]())

// ElectsItself reports whether this server bootstraps a datacenter alone: with bootstrap, or with -dev.
func (r *Runtime) ElectsItself() bool { return r.Server && (r.Bootstrap || r.Dev) }

// KnowsServers reports whether the agent started with credentials that list a server other than itself.
func (r *Runtime) KnowsServers() bool { return r.enrollment != nil && r.enrollment.OtherServers }

// Origin returns where a key was set: "file:line", the flag, or "" for a default. It panics if the table has no such key.
func (r *Runtime) Origin(path string) string { return r.origin(path).String() }

// SetByUser reports whether a file or a flag other than -dev has set a key.
func (r *Runtime) SetByUser(path string) bool { return r.isSet(path) && r.Origin(path) != devSource }

// Value returns the value of a key before resolution, or nil if it has none. It is for keys without a field, such as
// "ui_config.metrics_provider". The caller must not change the value. It panics if the table has no such key.
func (r *Runtime) Value(path string) any { return r.settings[mustKey(path).Path].value }

func (r *Runtime) origin(path string) origin { return r.settings[mustKey(path).Path].origin }

// isSet reports whether the user has set the key.
func (r *Runtime) isSet(path string) bool { return r.origin(path) != origin{} }

// DeniesIntentions reports whether this configuration denies connections that no intention matches. Unless
// default_intention_policy is set, the default policy of access control decides, if that is on.
func (r *Runtime) DeniesIntentions() bool {
	if r.DefaultIntentionPolicy != "" {
		return r.DefaultIntentionPolicy == "deny"
	}
	return r.ACL.Enabled && r.ACL.DefaultPolicy == "deny"
}
