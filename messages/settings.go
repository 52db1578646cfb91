package messages

import (
	"encoding/json"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// The tag `config` of a field is the name of its key in the configuration, which fills the field in.

// HTTPConfig holds the settings of the HTTP API that can change while the agent runs.
type HTTPConfig struct {
	ResponseHeaders   map[string]string // sent with every response
	MaxConnsPerClient int               // connections of one IP address; 0: no limit
	MetricsProxy      MetricsProxy
	EnableDebug       bool // serve /debug/pprof/ even without ACLs

	// What /v1/agent/self shows: the metadata of the node, and the configuration in force without secrets.
	NodeMeta    map[string]string
	DebugConfig func() (json.RawMessage, error) `json:"-"` // encodes it only once; optional
}

// MetricsProxy says where web interfaces get metrics through the agent.
type MetricsProxy struct {
	BaseURL       string            `config:"base_url" secret:"url"` // empty: nowhere
	PathAllowlist []string          `config:"path_allowlist"`        // whole paths, with that of BaseURL; empty: all below BaseURL
	Headers       map[string]string `secret:"text"`                  // sent with each request; they may have secrets
	Prometheus    bool              // the server is Prometheus, and supplies the traffic figures of proxies that do not report
}

// GRPCConfig has the settings of the listener for gRPC. Zero values mean that the agent sends no pings.
type GRPCConfig struct {
	KeepaliveInterval time.Duration `config:"performance.grpc_keepalive_interval"` // after this time without a message, a client gets a ping
	KeepaliveTimeout  time.Duration `config:"performance.grpc_keepalive_timeout"`  // after this time without an answer to it, the connection is closed
}

// UIConfig has the settings of the web interface.
type UIConfig struct {
	Path   string // where it is served, such as /ui/; empty: nowhere
	Secret []byte `secret:"text"` // encrypts its cookies; empty: a random one for this process

	Enabled     bool              `config:"enabled"`
	Dir         string            `config:"dir"`                     // a directory to serve instead
	ContentPath string            `config:"content_path"`            // Path, if it is served
	ReadOnly    bool              `config:"read_only"`               // it changes nothing
	Dashboards  map[string]string `config:"dashboard_url_templates"` // links on the page of a service, by name; {{Service.Name}} and {{Datacenter}} are replaced
}

// Listener is an address to listen at.
type Listener struct {
	Network string // "tcp" or "unix"
	Address string // ip:port, or the path of the socket
}

// SocketFile has the owner and the permissions of the files of unix sockets. An empty field
// stays as the system sets it. Users with write permission can connect.
type SocketFile struct {
	User  string `config:"user"`  // a name or a number
	Group string `config:"group"` // a name or a number
	Mode  string `config:"mode"`  // permissions in octal
}

// RaftConfig has the settings of raft. Zero values mean the defaults.
type RaftConfig struct {
	// Bootstrap makes a server without state create a peer set of which it is the only
	// member. With BootstrapExpect a server waits until that many servers are in the
	// LAN pool, and they create the peer set together; 1 means Bootstrap. A server with
	// neither waits until a leader adds it.
	Bootstrap       bool `config:"bootstrap"`
	BootstrapExpect int  `config:"bootstrap_expect"`
	ReadReplica     bool `config:"read_replica"` // this server never votes

	PreVoteDisabled bool `config:"raft_prevote_disabled"` // start elections without first checking that they can be won

	RaftMultiplier    int           `config:"performance.raft_multiplier"` // scales Consul's timing, 1 to 10; 0: the timing of this agent
	SnapshotThreshold uint64        `config:"raft_snapshot_threshold"`     // entries after which a snapshot is taken; default 16384
	SnapshotInterval  time.Duration `config:"raft_snapshot_interval"`      // how often the threshold is checked; default 30 s
	TrailingLogs      uint64        `config:"raft_trailing_logs"`          // entries that stay in the log after a snapshot; default 10240

	// Verify compares the logs of the servers with the leader's. A leader writes a checkpoint at each VerifyInterval,
	// by default every minute.
	Verify         bool          `config:"raft_logstore.verification.enabled"`
	VerifyInterval time.Duration `config:"raft_logstore.verification.interval"`
}

// QueryConfig has the time limits of requests. Zero values mean the defaults.
type QueryConfig struct {
	DefaultQueryTime time.Duration `config:"default_query_time"`           // how long a blocking query waits if the client names no time; default 300 s
	MaxQueryTime     time.Duration `config:"max_query_time"`               // the longest time that a blocking query waits; default 600 s
	Hold             time.Duration `config:"performance.rpc_hold_timeout"` // how long a request waits for a leader; default 7 s
	SessionTTLMin    time.Duration `config:"session_ttl_min"`              // default 10 s
}

// RegistrationConfig has the settings for the services and checks that are registered at an agent.
type RegistrationConfig struct {
	// EnableScriptChecks allows checks that run programs, EnableLocalScriptChecks only those in
	// configuration files.
	EnableScriptChecks      bool `config:"enable_script_checks"`
	EnableLocalScriptChecks bool `config:"enable_local_script_checks"`
	// CheckTLSDir holds the TLS files of checks that are registered over HTTP, in one subdirectory per service. Empty: such
	// checks cannot use files.
	CheckTLSDir string `config:"check_tls_dir"`
	// SidecarMinPort and SidecarMaxPort are the range of ports for sidecar proxies that
	// are registered without a port. 0: such a registration is refused.
	SidecarMinPort int `config:"ports.sidecar_min_port"`
	SidecarMaxPort int `config:"ports.sidecar_max_port"`
	// ExposeMinPort and ExposeMaxPort are the range of ports on which proxies expose the checks of their services.
	ExposeMinPort int `config:"ports.expose_min_port"`
	ExposeMaxPort int `config:"ports.expose_max_port"`
	// ServiceMaxMeta is how many pairs of metadata a service may have; 0: as many as in Consul.
	ServiceMaxMeta int `config:"limits.service_max_meta"`
	// CheckUpdateInterval is how long the catalog may have an old output of a check
	// whose status has not changed. 0: every output is written at once.
	CheckUpdateInterval time.Duration `config:"check_update_interval"`
	// CentralConfig has the proxies and gateways of the agent get the settings that config entries add to their registrations.
	CentralConfig bool `config:"enable_central_service_config"`
	// DiscardCheckOutput drops the output of all checks.
	DiscardCheckOutput bool `config:"discard_check_output"`
}

// CheckConfig has the settings for all checks of the agent.
type CheckConfig struct {
	OutputMaxSize int    `config:"check_output_max_size"`       // bytes that are kept; 0: the default
	AgentTLS      bool   `config:"enable_agent_tls_for_checks"` // checks use the certificate of the agent, and trust its authorities
	TLSServerName string `config:"server_name"`                 // what the services then have certificates for; empty: the host in the address of the check
}

// CoordinateConfig says how often the agent sends its network coordinate to the servers. Zero values mean the defaults.
type CoordinateConfig struct {
	Disabled    bool          `config:"disable_coordinates"`
	RateTarget  float64       `config:"sync_coordinate_rate_target"`  // updates a second, from all agents of the datacenter together
	IntervalMin time.Duration `config:"sync_coordinate_interval_min"` // the minimum time between two updates of an agent
}

// EncryptConfig has the settings for the encryption of gossip.
type EncryptConfig struct {
	// EncryptKey is the first key, in base64. An existing keyring file takes precedence.
	// Empty, and no such file: no encryption.
	EncryptKey            string `config:"encrypt" secret:"text"`
	EncryptVerifyIncoming bool   `config:"encrypt_verify_incoming"` // refuse unencrypted gossip; Consul's default is true
	EncryptVerifyOutgoing bool   `config:"encrypt_verify_outgoing"` // do not send unencrypted gossip; Consul's default is true
	DisableKeyringFile    bool   `config:"disable_keyring_file"`    // do not write the keyring to disk
}

// ACLConfig has the settings of access control.
type ACLConfig struct {
	Enabled       bool   `config:"enabled"`                // also if the configuration has acl_datacenter
	DefaultPolicy string `config:"default_policy"`         // for what no rule covers: allow; anything else is deny
	Trial         bool   `config:"trial"`                  // log what DefaultPolicy = deny would refuse
	KeyListPolicy bool   `config:"enable_key_list_policy"` // listing keys needs a right of its own
	DownPolicy    string `config:"down_policy"`            // what client agents do while no server answers: allow, deny, extend-cache or async-cache

	// How long client agents use what they know of tokens, policies and roles.
	TokenTTL  time.Duration `config:"token_ttl"`
	PolicyTTL time.Duration `config:"policy_ttl"`
	RoleTTL   time.Duration `config:"role_ttl"`

	PersistTokens     bool   `config:"enable_token_persistence"`                // keep the agent's own tokens that are set over HTTP
	ReplicateTokens   bool   `config:"enable_token_replication"`                // copy the tokens of the primary datacenter, not only policies and roles
	InitialManagement string `config:"tokens.initial_management" secret:"text"` // the secret of the first management token; empty: none

	// What the first leader creates, once for the life of the cluster.
	FirstPolicies []wire.ACLPolicy
	FirstTokens   []wire.ACLToken // with the names of their policies
}

// DefaultAllow reports whether callers may do what no rule covers.
func (c *ACLConfig) DefaultAllow() bool { return c.DefaultPolicy == "allow" }
