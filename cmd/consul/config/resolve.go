package config

import (
	"encoding/base64"
	"errors"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	defs "github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// Errors with Consul's exact text, which scripts match.
var (
	errNoDatacenter    = errors.New("datacenter cannot be empty")
	errNoDataDir       = errors.New("data_dir cannot be empty: set a directory for the agent's state, or use -dev to keep it in memory")
	errAdvertiseAny    = errors.New("Advertise address cannot be 0.0.0.0, :: or [::]")
	errAdvertiseWANAny = errors.New("Advertise WAN address cannot be 0.0.0.0, :: or [::]")
	errRecursorAny     = errors.New("DNS recursor address cannot be 0.0.0.0, :: or [::]")
	errBootstrapTwice  = errors.New("'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive")
	errBootstrapClient = errors.New("'bootstrap = true' requires 'server = true'")
	errExpectClient    = errors.New("'bootstrap_expect > 0' requires 'server = true'")
	errExpectInDev     = errors.New("'bootstrap_expect > 0' not allowed in dev mode")
)

// resolver turns the merged settings into a Runtime. Its steps run in order: each checks some fields and puts them into
// canonical form, which later steps rely on.
type resolver struct {
	*Runtime
	host     Host
	problems Problems
	warnings []Warning

	chooseAddress AddressChooser // see Args
}

// resolve returns the Runtime for the settings of all sources together.
func resolve(all settings, a Args) (*Runtime, []Warning, error) {
	r := &resolver{Runtime: &Runtime{Dev: a.Flags.Dev, settings: all, enrollment: a.Enrollment}, host: a.Host, chooseAddress: a.ChooseAddress}
	r.lenientValues(all)
	r.useDefaults(all)
	inheritTLS(all)
	r.secureDefaults(all)
	fill(r.Runtime, runtimeFields, all)
	if err := r.required(); err != nil {
		return nil, r.warnings, err
	}
	for _, step := range []func(){
		r.secretFiles, r.names, r.meta, r.featureGates, r.httpTimeouts, r.election, r.joins, r.bind, r.advertise, r.bindPrivate, r.servers, r.listeners, r.ports,
		r.leaving, r.encryption, r.security, r.autoEncrypt, r.sockets, r.consensus, r.logging, r.audit, r.domains, r.recursors, r.queries, r.requestLimits, r.checkQuotas, r.acl, r.autoConfig, r.aclBootstrap, r.access, r.telemetry, r.metricSinks, r.definitions, r.mesh, r.federation, r.watches, r.entries, r.ignoredFields, r.webInterface,
		r.secure, r.exposure,
	} {
		step()
	}
	if err := r.problems.err(); err != nil {
		return nil, r.warnings, err
	}
	return r.Runtime, r.warnings, nil
}

// useDefaults replaces the value 0 of keys that must be greater than 0 by their default. Consul accepts 0 there. For some
// keys it also means the default; for others it stops what keeps a cluster together, such as gossip.
func (r *resolver) useDefaults(all settings) {
	for i := range table {
		k := &table[i]
		s := all[k.Path]
		if k.Is(Positive) && (s.value == any(0) || s.value == any(0.0) || s.value == any(time.Duration(0))) {
			s.value = defaults()[k.Path].value
			all[k.Path] = s
			r.warn(k.Path, "%s is 0, which means the default: %s", k.Path, k.Default)
		}
	}
}

// required checks the required keys. It returns the first mistake alone, as Consul does: others may be a consequence of it.
func (r *resolver) required() error {
	if r.Datacenter == "" {
		return Problems{{Text: errNoDatacenter.Error()}}
	}
	if r.enrollment != nil && !r.Secure {
		return Problems{{Text: "this agent belongs to a secure cluster; set secure = true"}}
	}
	if r.Secure && (r.Dev || r.DataDir == "") {
		return Problems{{Text: "a secure agent stores its credentials in the data directory; start it with -data-dir, and without -dev"}}
	}
	if r.Dev {
		if r.DataDir != "" {
			r.warn("data_dir", "-dev keeps everything in memory: data_dir is not used")
			r.DataDir = ""
		}
		return nil
	}
	if r.DataDir == "" {
		return Problems{{Text: errNoDataDir.Error()}}
	}
	return nil
}

// bad reports a mistake in the value of a key, with its origin.
func (r *resolver) bad(key, format string, args ...any) {
	r.problems.add(r.origin(key), key+" "+format+r.mergeHint(key), args...)
}

// badAsConsul reports a mistake with Consul's exact text.
func (r *resolver) badAsConsul(err error) {
	r.problems = append(r.problems, Problem{Text: err.Error()})
}

func (r *resolver) warn(key, format string, args ...any) {
	r.warnings = append(r.warnings, warn(r.origin(key), format+r.mergeHint(key), args...))
}

// mergeHint qualifies the origin of a merged list or map, which is only its last source.
func (r *resolver) mergeHint(key string) string {
	if !r.settings[key].several {
		return ""
	}
	return " (" + key + " is merged from several files or flags; also check the earlier ones)"
}

// warnPlain adds a warning without an origin.
func (r *resolver) warnPlain(format string, args ...any) {
	r.warnings = append(r.warnings, warn(origin{}, format, args...))
}

var (
	datacenterPattern = lazyregexp.New(`^[a-z0-9_-]+$`)
	uuidPattern       = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

func (r *resolver) names() {
	r.Datacenter = strings.ToLower(r.Datacenter)
	if r.PrimaryDatacenter = strings.ToLower(r.PrimaryDatacenter); r.PrimaryDatacenter == "" {
		r.PrimaryDatacenter = r.Datacenter
	}
	r.datacenterName("datacenter", r.Datacenter)
	if r.PrimaryDatacenter != r.Datacenter {
		r.datacenterName("primary_datacenter", r.PrimaryDatacenter)
	}
	if !r.isSet("node_name") {
		name, err := r.host.Hostname()
		if err != nil {
			r.bad("node_name", "is not set, and the hostname cannot be read (%v): pass it with -node", err)
			return
		}
		r.NodeName = name
	}
	if r.NodeName = strings.TrimSpace(r.NodeName); r.NodeName == "" {
		r.bad("node_name", "cannot be empty")
	}
	if warning := defs.NodeNameWarning(r.NodeName); warning != "" {
		r.warn("node_name", "%s", warning)
	}
	r.NodeID = identity.Fold(r.NodeID)
	if r.NodeID != "" && !uuidPattern().MatchString(r.NodeID) {
		r.bad("node_id", "cannot be %q. Must be a UUID, as in 0b6c9d3e-54a0-4b9d-8e0f-0f8d8f3c2a11", r.NodeID)
	}
}

func (r *resolver) datacenterName(key, name string) {
	if !datacenterPattern().MatchString(name) {
		r.bad(key, "cannot be %q. Please use only [a-z0-9-_]", name)
	}
}

// Limits for node_meta, which the catalog stores for every node.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
	reservedMeta = "consul-" // the prefix of Consul's own keys
)

var metaKeyPattern = lazyregexp.New(`^[A-Za-z0-9_-]+$`)

func (r *resolver) meta() {
	if n := len(r.NodeMeta); n > maxMetaPairs {
		r.bad("node_meta", "has %d pairs, more than %d", n, maxMetaPairs)
		return
	}
	for _, k := range sortedKeys(r.NodeMeta) {
		switch {
		case len(k) > maxMetaKey || !metaKeyPattern().MatchString(k):
			r.bad("node_meta", "has key %q. Keys must be 1 to %d letters, digits, dashes and underscores", k, maxMetaKey)
		case strings.HasPrefix(k, reservedMeta):
			r.bad("node_meta", "has key %q. Keys that start with %q are reserved", k, reservedMeta)
		case len(r.NodeMeta[k]) > maxMetaValue:
			r.bad("node_meta", "has a value of %d bytes for key %q, more than %d", len(r.NodeMeta[k]), k, maxMetaValue)
		}
	}
}

// election checks how the first leader is elected: bootstrap and bootstrap_expect.
func (r *resolver) election() {
	const table = "https://www.consul.io/docs/internals/consensus.html#deployment-table"
	if r.BootstrapExpect == 1 && (r.Bootstrap || r.Dev) {
		r.BootstrapExpect = 0 // it says the same twice
	}
	expect := r.BootstrapExpect
	switch {
	case expect < 0:
		r.bad("bootstrap_expect", "cannot be %d. Must be greater than or equal to zero", expect)
		return
	case expect > 0 && r.Dev:
		r.badAsConsul(errExpectInDev)
	case expect > 0 && r.Bootstrap:
		r.badAsConsul(errBootstrapTwice)
	case expect > 0 && !r.Server:
		r.badAsConsul(errExpectClient)
	case r.Bootstrap && !r.Server:
		r.badAsConsul(errBootstrapClient)
	}
	switch {
	case r.Secure:
		r.secureElection()
	case expect == 1:
		r.warnPlain("BootstrapExpect is set to 1; this is the same as Bootstrap mode.")
		r.Bootstrap, r.BootstrapExpect = true, 0
	case expect == 2:
		r.warnPlain("A cluster with 2 servers will provide no failure tolerance. See %s", table)
	case expect > 0 && expect%2 == 0:
		r.warnPlain("A cluster with an even number of servers does not achieve optimum fault tolerance. See %s", table)
	}
	r.readReplica()
	if r.BootstrapExpect > 0 && !r.Secure {
		r.warnPlain("Expect Mode enabled, expecting %d servers", r.BootstrapExpect)
	}
	if r.Bootstrap && !r.Secure {
		r.warnPlain("Bootstrap mode enabled! Do not enable unless necessary")
	}
	if r.host.GOMAXPROCS == 1 {
		r.warnPlain("It is highly recommended to set GOMAXPROCS higher than 1")
	}
}

// readReplica checks read_replica. A read replica has no vote, so it waits until the others add it to their peer set.
func (r *resolver) readReplica() {
	switch {
	case !r.ReadReplica:
	case !r.Server:
		r.warn("read_replica", "read_replica has no effect: this agent is a client, and clients never vote")
		r.ReadReplica = false
	case r.ElectsItself():
		r.warn("read_replica", "read_replica has no effect: a server that bootstraps a datacenter must be a voter; remove bootstrap and join the server to an existing cluster")
		r.ReadReplica = false
	default:
		r.BootstrapExpect = 0
	}
}

// minReconnect is the lower limit for reconnect timeouts that Consul documents, but does not enforce. With less, agents that have failed would be removed before an
// operator can repair the outage.
const minReconnect = 8 * time.Hour

// minRejoinAge is Consul's lower limit for server_rejoin_age_max.
const minRejoinAge = 6 * time.Hour

func (r *resolver) leaving() {
	if !r.isSet("leave_on_terminate") {
		r.LeaveOnTerminate = !r.Server
	}
	r.reconnect("reconnect_timeout", &r.LAN.ReconnectTimeout)
	r.reconnect("reconnect_timeout_wan", &r.WAN.ReconnectTimeout)
	if r.ServerRejoinAgeMax < minRejoinAge {
		r.bad("server_rejoin_age_max", "cannot be %s. Must be at least %s", r.ServerRejoinAgeMax, minRejoinAge)
	}
	switch key, after := "advertise_reconnect_timeout", r.LAN.AdvertiseReconnectTimeout; {
	case after != 0 && r.Server:
		r.bad(key, "can only be used on a client")
	case after < 0:
		r.bad(key, "cannot be %s. Must be greater than or equal to zero", after)
	}
}

func (r *resolver) reconnect(key string, after *time.Duration) {
	if *after == 0 {
		*after = defaultOf[time.Duration](key)
	}
	if *after < minReconnect {
		r.warnRisk(key, "%s is %s, less than the recommended %s: failed agents may be removed before an outage is repaired", key, *after, minReconnect)
	}
}

// defaultOf returns the default of a key. It is for keys where zero means the default.
func defaultOf[T any](key string) T { return defaults()[key].value.(T) }

func (r *resolver) encryption() {
	if r.EncryptKey == "" {
		return
	}
	const advice = `a key is 16, 24 or 32 bytes in base64: generate one with "consul keygen"`
	key, err := base64.StdEncoding.DecodeString(r.EncryptKey)
	if err != nil {
		r.bad("encrypt", "has invalid key: it is not base64; %s", advice)
		return
	}
	if !slices.Contains([]int{16, 24, 32}, len(key)) {
		r.bad("encrypt", "has invalid key: it decodes to %d bytes; %s", len(key), advice)
	}
}

func (r *resolver) consensus() {
	if m := r.RaftMultiplier; r.isSet("performance.raft_multiplier") && (m < 1 || m > 10) {
		r.bad("performance.raft_multiplier", "cannot be %d. Must be between 1 and 10", m)
	}
	if m := r.RaftSegmentSizeMB; m < 1 || m > 1024 {
		r.bad("raft_logstore.wal.segment_size_mb", "cannot be %d. Must be between 1 and 1024", m)
	}
	if i := r.VerifyInterval; i != 0 && i < time.Second {
		r.bad("raft_logstore.verification.interval", "cannot be %s. Must be at least 1s", i)
	}
	if p := r.Protocol; p < 2 || p > 3 {
		r.bad("protocol", "cannot be %d. Must be 2 or 3", p)
	}
	if p := r.RaftProtocol; p != 3 {
		r.bad("raft_protocol", "cannot be %d. Must be 3", p)
	}
}

func (r *resolver) queries() {
	if r.SessionTTLMin == 0 {
		r.SessionTTLMin = defaultOf[time.Duration]("session_ttl_min")
	}
	r.DefaultQueryTime = min(r.DefaultQueryTime, r.MaxQueryTime)
	if s := r.DNS.RecursorStrategy; s != "sequential" && s != "random" {
		r.bad("dns_config.recursor_strategy", "cannot be %q. Must be sequential or random", s)
	}
	if key := "dns_config.locality_aware_lookup"; r.DNS.LocalityAware && r.Locality == (Locality{}) {
		r.warn(key, "%s has no effect: this agent has no locality; set locality.region and locality.zone, and restart the agent", key)
	}
	for _, name := range sortedKeys(r.HTTP.ResponseHeaders) {
		if !canSend(name, r.HTTP.ResponseHeaders[name]) {
			r.bad("http_config.response_headers", "has header %q, which is invalid: names may contain only letters, digits and dashes, and values must be a single line", name)
		}
	}
}

// canSend reports whether a header can be sent.
func canSend(name, value string) bool {
	return headerPattern().MatchString(name) && !strings.ContainsAny(value, "\r\n\x00")
}

// networks parses the networks of a key.
func (r *resolver) networks(key string, texts []string) (all []netip.Prefix) {
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			r.bad(key, "has %q. Must be networks, such as 10.0.0.0/8", text)
			continue
		}
		all = append(all, network.Masked())
	}
	return all
}

// access checks the networks that members and HTTP writes may come from, and the HTTP paths that are blocked.
func (r *resolver) access() {
	r.WriteNetworks = r.networks("http_config.allow_write_http_from", r.HTTP.AllowWriteFrom)
	r.LAN.Networks = r.networks("serf_lan_allowed_cidrs", r.LAN.AllowedCIDRs)
	r.WAN.Networks = r.networks("serf_wan_allowed_cidrs", r.WAN.AllowedCIDRs)
	for _, path := range r.HTTP.BlockEndpoints {
		if path == "" {
			r.warn("http_config.block_endpoints", "http_config.block_endpoints has an empty prefix, which blocks every endpoint")
		} else if !strings.HasPrefix(path, "/") {
			r.bad("http_config.block_endpoints", "has %q, which matches no path. Must begin with /, as in \"/v1/acl\"", path)
		}
	}
}

// telemetry removes filter rules for metrics that have no sign, as Consul does, and warns of settings without effect.
func (r *resolver) telemetry() {
	if r.Telemetry.ServiceHealthMetrics && (!r.Server || r.Telemetry.PrometheusRetentionTime <= 0) {
		const key = "telemetry.enable_service_health_metrics"
		r.warn(key, "%s has no effect without server = true and telemetry.prometheus_retention_time", key)
	}
	r.Telemetry.PrefixFilter = slices.DeleteFunc(slices.Clone(r.Telemetry.PrefixFilter), func(rule string) bool {
		if strings.HasPrefix(rule, "+") || strings.HasPrefix(rule, "-") {
			return false
		}
		r.warn("telemetry.prefix_filter", "telemetry.prefix_filter has rule %q, which has no effect: a rule begins with + for metrics to keep or - for metrics to drop, as in \"-consul.raft\"", rule)
		return true
	})
}

// headerPattern matches the name of an HTTP header (RFC 9110).
var headerPattern = lazyregexp.New("^[!#$%&'*+.^_`|~0-9A-Za-z-]+$")

// definitions checks the rules for definitions that depend on other definitions or other keys. The decoder checks each by
// itself. Without these checks, the agent would end when it registers them.
func (r *resolver) definitions() {
	if r.CheckTLSDir != "" && !filepath.IsAbs(r.CheckTLSDir) {
		r.bad("check_tls_dir", "cannot be %q. Use an absolute path", r.CheckTLSDir)
	}
	for i, c := range r.Checks {
		if c.Name == "" && c.ID == "" {
			r.bad("checks", "[%d]: a check outside of a service needs a name", i)
		}
	}
	ids := slices.Concat(r.settings["services"].ids, r.settings["checks"].ids)
	r.problems = append(r.problems, idProblems(ids, r.Server, r.EnableScriptChecks || r.EnableLocalScriptChecks)...)
}

// idProblems returns the definitions that an agent refuses because of others, or because of its settings.
func idProblems(ids []usedID, server, scripts bool) (problems Problems) {
	spelled := map[[2]string]usedID{}
	for _, u := range ids {
		key := u.folded()
		if other, taken := spelled[key]; taken && other.id != u.id {
			problems.add(u.at, "%s %q and %q, at %s, have the same ID in the catalog, which ignores case; change one of the IDs", u.what, u.id, other.id, other.at)
		}
		spelled[key] = u
		if u.script && !scripts {
			problems.add(u.at, "%s %q has a script check: %v", u.what, u.id, messages.ErrLocalScriptsDisabled)
		}
		if server && u.what == "service" && u.id == wire.ConsulServiceID {
			problems.add(u.at, "service %q is reserved for the servers; choose a different ID", u.id)
		}
	}
	return problems
}

// folded returns the kind and the ID as the catalog compares it.
func (u usedID) folded() [2]string { return [2]string{u.what, identity.Fold(u.id)} }

// mesh checks the provider of the certificate authority and the default for intentions.
func (r *resolver) mesh() {
	if p := r.DefaultIntentionPolicy; !slices.Contains([]string{"", "allow", "deny"}, p) {
		r.bad("default_intention_policy", "cannot be %q. Must be allow or deny", p)
	}
	if r.Connect.Enabled && !slices.Contains([]string{"consul", "vault"}, r.Connect.CAProvider) {
		r.bad("connect.ca_provider", "cannot be %q. Must be consul (the built-in CA) or vault. aws-pca is not supported", r.Connect.CAProvider)
	}
}

func sortedKeys[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m))
}
