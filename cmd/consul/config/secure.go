package config

import (
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
)

// SecureSource is the origin of the settings that secure stands for.
const SecureSource = "-secure"

// The default audit log takes at most 128 MiB: the current file and the rotated ones.
const auditFileBytes, auditRotatedFiles = 16 << 20, 7

// reapMargin lets the leader end a failed ephemeral node's enrollment before the gossip pool forgets that it has failed.
const reapMargin = 5 * time.Second

// AgentCA holds the settings for the CA that signs the certificates of a secure cluster's agents.
type AgentCA struct {
	CertFile  string        `config:"cert_file"`
	KeyFile   string        `config:"key_file"`
	CertTTL   time.Duration `config:"cert_ttl"`
	CertNames []string      `config:"cert_names"`
}

// Enrollment is the part of a secure agent's credentials, or of its join token, that affects its configuration.
type Enrollment struct {
	Source                   string // names the credentials or the token in errors
	Node, Datacenter, Domain string
	Server                   bool

	Founding      bool // this start creates the credentials, from agent_ca and encrypt
	MayExpect     bool // the server has a new cluster's initial secrets, so bootstrap_expect applies
	HasAgentToken bool // from the leader
	HasDNSToken   bool // likewise
	OtherServers  bool // the cluster has a server other than this agent

	FailedTTL time.Duration // positive for an ephemeral node
}

// secureDefaults sets the keys that secure stands for, unless the user has set them. Unlike -dev, it runs after all sources are merged,
// because any of them may enable it.
func (r *resolver) secureDefaults(all settings) {
	if file, _ := r.Value("join_token_file").(string); file == "" && r.Value("secure") != any(true) {
		return
	}
	dataDir, _ := r.Value("data_dir").(string)
	layer := map[string]any{
		"secure": true, "acl.enabled": true, "acl.default_policy": "deny", "ports.serf_wan": noPort, "retry_interval": 3 * time.Second,
		"tls.internal_rpc.verify_incoming": true, "tls.internal_rpc.verify_outgoing": true, "tls.internal_rpc.verify_server_hostname": true,
		"tls.grpc.use_auto_cert": true,
		"audit.enabled":          true, "audit.sink": map[string]any{"file": map[string]any{
			"path":         filepath.Join(dataDir, "audit", "audit.json"),
			"rotate_bytes": auditFileBytes, "rotate_max_files": auditRotatedFiles, "rotate_duration": "0s",
		}},
	}
	if !r.isSet("addresses.rpc") {
		layer["ports.rpc"] = noPort
	}
	if r.Value("server") == any(true) {
		layer["ports.https"], layer["ui_config.enabled"] = 8501, !r.isSet("ui_config.dir")
	}
	if e := r.enrollment; e != nil {
		layer["node_name"], layer["datacenter"], layer["domain"] = e.Node, e.Datacenter, e.Domain
		if e.FailedTTL > 0 {
			layer["advertise_reconnect_timeout"] = e.FailedTTL + reapMargin
		}
	}
	for path, value := range layer {
		if !r.isSet(path) {
			all[path] = setting{key: mustKey(path), value: value, origin: origin{source: SecureSource}}
		}
	}
}

// httpsAddrs returns the default HTTPS addresses. A secure server also listens on its bind address.
func (r *resolver) httpsAddrs(client []listenAddr) []listenAddr {
	bind, ok := parseIP(r.BindAddr)
	if !r.Secure || !r.Server || !ok {
		return client
	}
	all := appendOnce(client, listenAddr{ip: bind})
	if i := slices.IndexFunc(all, func(a listenAddr) bool { return a.ip.IsUnspecified() }); i >= 0 {
		return all[i : i+1]
	}
	return all
}

// secure checks a secure agent's configuration.
func (r *resolver) secure() {
	switch {
	case enroll.ContainsToken(r.JoinTokenFile):
		r.bad("join_token_file", "must be a path, not the token itself; save the token in a file")
	case !r.Secure && r.JoinTokenFile != "":
		r.bad("secure", "cannot be false with a join token; remove it, or remove join_token_file")
	case !r.Secure:
		for _, key := range []string{"agent_ca.cert_file", "agent_ca.key_file", "agent_ca.cert_ttl", "agent_ca.cert_names"} {
			if r.isSet(key) {
				r.warn(key, "%s has no effect without secure = true", key)
			}
		}
	default:
		r.TLS.Managed = true
		r.rejectWeakening()
		r.rejectFederation()
		r.agentCA()
		r.matchEnrollment()
		if enroll.CheckName(r.NodeName) != nil {
			r.bad("node_name", "cannot be %q on a secure agent. Set up to 128 characters of [A-Za-z0-9._-] with -node", r.NodeName)
		}
		if slices.ContainsFunc(tcpAddrs(r.HTTPListeners), func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }) {
			const text = `plain HTTP listens beyond loopback, so ACL tokens can cross the network unencrypted; ` +
				`set addresses.http = "127.0.0.1", and use HTTPS from other machines`
			r.warnPlain(text)
			r.risk("addresses.http", text)
		}
	}
}

// rejectWeakening reports settings that would turn off a protection, or compete with the cluster's certificates.
func (r *resolver) rejectWeakening() {
	for _, key := range []string{
		"acl.enabled", "encrypt_verify_incoming", "encrypt_verify_outgoing",
		"tls.internal_rpc.verify_incoming", "tls.internal_rpc.verify_outgoing", "tls.internal_rpc.verify_server_hostname",
	} {
		if r.Value(key) == any(false) {
			r.bad(key, "cannot be false on a secure agent; remove the setting")
		}
	}
	for _, key := range []string{"acl.default_policy", "acl.down_policy"} {
		if r.resolved(mustKey(key)) == any("allow") {
			r.bad(key, `cannot be "allow" on a secure agent; remove the setting`)
		}
	}
	const managed = "cannot be set on a secure agent, which gets its certificate and CA from the cluster; remove the setting"
	for _, name := range []string{"ca_file", "ca_path", "cert_file", "key_file"} {
		for _, key := range []string{tlsDefaults + name, "tls.internal_rpc." + name} {
			if file, _ := r.Value(key).(string); file != "" {
				r.bad(key, managed+", or move it to tls.https or tls.grpc")
				break // the section inherits the default
			}
		}
	}
	for _, key := range []string{"auto_encrypt.tls", "auto_config.enabled"} {
		if r.Value(key) == any(true) {
			r.bad(key, managed)
		}
	}
}

// rejectFederation reports settings for WAN federation, which needs a CA and a gossip key that several datacenters share.
func (r *resolver) rejectFederation() {
	knowsDatacenter := r.isSet("datacenter") // otherwise the credentials will provide it
	federates := map[string]bool{
		"primary_datacenter": knowsDatacenter && r.PrimaryDatacenter != r.Datacenter,
		"ports.serf_wan":     r.Server && r.Ports.SerfWAN != noPort,
		"retry_join_wan":     len(r.RetryJoinWAN) > 0,
		"start_join_wan":     len(r.WAN.Join) > 0,
		"primary_gateways":   len(r.PrimaryGateways) > 0,

		"connect.enable_mesh_gateway_wan_federation": r.Connect.ThroughGateways,
	}
	for _, key := range sortedKeys(federates) {
		if federates[key] {
			r.bad(key, "is for WAN federation, which a secure datacenter does not support; remove the setting, and use cluster peering")
		}
	}
}

func (r *resolver) agentCA() {
	ca := r.AgentCA
	if ca.CertTTL < enroll.MinCertTTL || ca.CertTTL > enroll.MaxCertTTL {
		r.bad("agent_ca.cert_ttl", "cannot be %s. Must be between %s and %s", ca.CertTTL, enroll.MinCertTTL, enroll.MaxCertTTL)
	}
	for _, name := range ca.CertNames {
		if enroll.CertName(name) == "" {
			r.bad("agent_ca.cert_names", "has %q. Must be DNS names without wildcards, or IP addresses", name)
		}
	}
	for _, key := range []string{"auto_encrypt.dns_san", "auto_encrypt.ip_san", "auto_config.dns_sans", "auto_config.ip_sans"} {
		if r.isSet(key) {
			r.warn(key, "%s has no effect on a secure agent; use agent_ca.cert_names", key)
		}
	}
	if ca.CertFile != "" && ca.KeyFile == "" {
		r.bad("agent_ca.cert_file", "requires agent_ca.key_file; set both or neither")
	} else if ca.CertFile == "" && ca.KeyFile != "" {
		r.bad("agent_ca.key_file", "requires agent_ca.cert_file; set both or neither")
	}
}

// matchEnrollment reports settings that contradict the agent's credentials, and warns about settings that they have replaced.
func (r *resolver) matchEnrollment() {
	e := r.enrollment
	if e == nil {
		return
	}
	for _, c := range []struct{ key, have, want string }{
		{"node_name", r.NodeName, e.Node}, {"datacenter", r.Datacenter, e.Datacenter}, {"domain", r.Domain, r.zone("domain", e.Domain)},
	} {
		if c.have != c.want {
			r.bad(c.key, "is %q, but %s is for %q; remove the setting, or empty the data directory if it is a copy", c.have, e.Source, c.want)
		}
	}
	const changeRole = ". To change the role, run `consul credentials remove -keep-join-token %s`, and join again with an empty data directory"
	if e.Server && !r.Server {
		r.bad("server", "is false, but %s is for a server; add -server"+changeRole, e.Source, e.Node)
	} else if r.Server && !e.Server {
		r.bad("server", "is true, but %s is for a client agent; remove the setting"+changeRole, e.Source, e.Node)
	}
	for _, key := range e.replacedKeys() {
		if value, _ := r.Value(key).(string); value != "" {
			r.warn(key, "%s has no effect and can be removed: the cluster manages this agent's credentials", key)
		}
	}
}

// replacedKeys lists the keys that have no effect on the enrolled agent. e may be nil.
func (e *Enrollment) replacedKeys() (keys []string) {
	if e != nil && !e.Founding {
		keys = append(keys, "agent_ca.cert_file", "agent_ca.key_file", "encrypt")
	}
	if e != nil && e.HasAgentToken {
		keys = append(keys, "acl.tokens.agent")
	}
	if e != nil && e.HasDNSToken {
		keys = append(keys, "acl.tokens.dns")
	}
	return keys
}

// secureElection keeps a server that has lost its Raft state from creating a second cluster. That makes it safe to leave bootstrap on
// the command line, so there is no warning.
func (r *resolver) secureElection() {
	if r.BootstrapExpect == 1 {
		r.Bootstrap, r.BootstrapExpect = true, 0
	}
	if e := r.enrollment; e != nil && !e.MayExpect {
		r.bootstrapIgnored = r.Bootstrap && e.OtherServers
		r.Bootstrap, r.BootstrapExpect = r.Bootstrap && !e.OtherServers, 0
	}
}

// BootstrapIgnored reports whether secureElection has turned bootstrap mode off.
func (r *Runtime) BootstrapIgnored() bool { return r.bootstrapIgnored }
