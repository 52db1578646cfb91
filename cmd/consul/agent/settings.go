package agent

import (
	"cmp"
	"encoding/json"
	"math"
	"os"
	"sync"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/cmd/consul/cloud/discover"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/version"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
	"github.com/actor-consul/consul/supervisor"
)

// reloadable returns the settings of a configuration that can change while the agent runs, for its start and for each reload.
func reloadable(rt *config.Runtime, nodeID string) (messages.Reconfigure, error) {
	services, checks, err := rt.Registrations()
	meta, lan := nodeMeta(rt), discover.Agents(rt.RetryJoin)
	if rt.KnowsServers() {
		lan.Sources = append(lan.Sources, savedServers(rt.DataDir))
	}
	return messages.Reconfigure{
		LogLevel: rt.LogLevel,
		RetryJoin: map[messages.Pool]messages.RetryJoin{
			messages.LAN: lan, messages.WAN: discover.Agents(rt.RetryJoinWAN),
		},
		DNS: rt.DNS,
		HTTP: messages.HTTPConfig{
			ResponseHeaders: rt.HTTP.ResponseHeaders, MaxConnsPerClient: rt.Limits.HTTPMaxConnsPerClient, MetricsProxy: rt.MetricsProxy.MetricsProxy,
			NodeMeta: meta, EnableDebug: rt.EnableDebug,
			DebugConfig: sync.OnceValues(func() (json.RawMessage, error) { return json.Marshal(debugConfig(rt, nodeID)) }),
		},
		TLS:      rt.TLSInForce(),
		Requests: requestLimits(rt),
		NodeMeta: meta,
		Tokens:   agentTokens(rt),
		Services: services,
		Checks:   checks,
		Watches:  rt.Handlers,

		SkippedFiles: rt.SkippedFiles,
		Overrides:    overrides(rt),
	}, err
}

func overrides(rt *config.Runtime) *messages.Overrides {
	o := &messages.Overrides{
		Raft: rt.RaftConfig, RPCMaxConnsPerClient: rpcMaxConns(rt), DiscardCheckOutput: rt.DiscardCheckOutput, ConfigEntries: rt.BootstrapEntries,
	}
	o.AllowedMetrics, o.BlockedMetrics = filters(rt.Telemetry.PrefixFilter)
	return o
}

// rpcMaxConns converts limits.rpc_max_conns_per_client. In the configuration 0 means no limit, but for the supervisor it means the default.
func rpcMaxConns(rt *config.Runtime) int { return cmp.Or(rt.Limits.RPCMaxConnsPerClient, math.MaxInt) }

// settings converts the rest of the configuration for the supervisor. supervisorConfig and its callers complete the result.
func settings(rt *config.Runtime, nodeID string) supervisor.Config {
	build, raft := version.ReadBuild(), rt.RaftConfig
	raft.Bootstrap = rt.ElectsItself()
	return supervisor.Config{
		Node:          nodeSettings(rt, nodeID),
		Server:        rt.Server,
		DataDir:       rt.DataDir,
		RequestMemory: int64(rt.Limits.RequestMemory),
		KeyHistory:    rt.Limits.KVHistorySize,
		LAN:           rt.LAN,
		WAN:           rt.WAN,
		Encrypt:       rt.EncryptConfig,
		Sockets:       rt.UnixSockets,

		KeyHistoryPrefixes: rt.Limits.KVHistoryPrefixes,
		ServerAlsoBind:     rt.ServerAlsoBind,
		ServerRPC: supervisor.ServerRPC{
			Bind: rt.ServerBind, Advertise: rt.ServerAdvertise, AlsoLoopback: rt.ServerLoopback,
			MaxConnsPerClient: rpcMaxConns(rt), HandshakeTimeout: rt.Limits.RPCHandshakeTimeout,
			NoSubscriptions: !rt.RPC.EnableStreaming,
		},
		Raft:      raft,
		Log:       supervisor.RaftLog{SegmentSize: rt.RaftSegmentSizeMB << 20, RejoinAgeMax: rt.ServerRejoinAgeMax},
		Autopilot: rt.Autopilot,
		Queries:   rt.QueryConfig,
		Services: supervisor.Services{
			RegistrationConfig: rt.RegistrationConfig,
			CheckConfig:        rt.AllChecks,
			DockerHost:         os.Getenv("DOCKER_HOST"),
		},
		ConfigEntries: rt.BootstrapEntries,
		Introductions: introductions(rt),
		Federation: messages.FederationConfig{
			ThroughGateways: rt.Connect.ThroughGateways, PrimaryGateways: discover.Agents(rt.PrimaryGateways), Interval: rt.PrimaryGatewaysInterval,
		},

		ACL:       rt.ACL.ACLConfig,
		Inherited: rt.Inherited(),

		Connect: connect(rt.Connect),
		DNS:     supervisor.DNS{Addrs: addresses(rt.DNSListeners), Domain: rt.Domain, AltDomain: rt.AltDomain},
		HTTP:    httpSettings(rt),
		GRPC: supervisor.GRPC{
			Plain:      supervisor.Port{Listeners: rt.GRPCListeners, Explicit: rt.GRPCRequired},
			Secure:     supervisor.Port{Listeners: rt.GRPCTLSListeners, Explicit: rt.GRPCTLSRequired},
			GRPCConfig: rt.GRPCConfig, MaxConnsPerClient: rt.Limits.GRPCMaxConnsPerClient, NoXDSBalancing: !rt.XDSLoadBalancing,
		},
		RPC:               supervisor.RPC{Listeners: rt.RPCListeners, Explicit: rt.RPCRequired},
		Version:           supervisor.Version{Compat: version.Compat, Own: build.Version, Revision: build.Revision, Date: build.Date},
		Coordinates:       rt.Coordinates,
		RemoteExec:        !rt.DisableRemoteExec,
		Peering:           rt.Peering,
		HostMetrics:       rt.Telemetry.EnableHostMetrics,
		HealthMetrics:     rt.Telemetry.ServiceHealthMetrics,
		CertTelemetry:     certTelemetry(rt.Telemetry.Certificate),
		TranslateWANAddrs: rt.TranslateWANAddrs,
		AwaitRestore:      rt.AwaitRestore,
		BootstrapIgnored:  rt.BootstrapIgnored(),
		Risks:             rt.Risks(),
		RejoinAfterLeave:  rt.RejoinAfterLeave,
	}
}

func nodeSettings(rt *config.Runtime, nodeID string) supervisor.Node {
	return supervisor.Node{
		Name:              rt.NodeName,
		ID:                nodeID,
		Datacenter:        rt.Datacenter,
		PrimaryDatacenter: rt.PrimaryDatacenter,
		Address:           rt.AdvertiseAddr,
		TaggedAddresses:   rt.TaggedAddresses,
		Locality:          locality(rt.Locality),
	}
}

func httpSettings(rt *config.Runtime) supervisor.HTTP {
	return supervisor.HTTP{
		Addrs:             addresses(rt.HTTPListeners),
		TLSAddrs:          addresses(rt.HTTPSListeners),
		AllowWriteFrom:    rt.WriteNetworks,
		BlockEndpoints:    rt.HTTP.BlockEndpoints,
		DiscoveryMaxStale: rt.DiscoveryMaxStale,
		MaxHeaderBytes:    rt.HTTP.MaxHeaderBytes,
		HandshakeTimeout:  rt.Limits.HTTPSHandshakeTimeout,
		ReadHeaderTimeout: rt.HTTP.ReadHeaderTimeout,
		ReadTimeout:       rt.HTTP.ReadTimeout,
		WriteTimeout:      rt.HTTP.WriteTimeout,
		IdleTimeout:       rt.HTTP.IdleTimeout,
		MaxBodyBytes:      int64(rt.Limits.HTTPMaxBodySize),
		ValidateKeys:      !rt.DisableKVKeyValidation,
		KVMaxValueSize:    int64(rt.Limits.KVMaxValueSize),
		TxnMaxReqLen:      int64(rt.Limits.TxnMaxReqLen),
		TxnMaxOps:         rt.Limits.TxnMaxOps,
		UnprintablePaths:  rt.DisableHTTPUnprintableCharFilter,
		DenyIntentions:    rt.DeniesIntentions(),
		UI:                rt.UI,
		ParseHCL:          config.ParseObject,
	}
}

func certTelemetry(c config.CertificateTelemetry) certs.Telemetry {
	return certs.Telemetry{
		Disabled: !c.Enabled, ExcludeRenewable: c.ExcludeRenewable,
		CriticalDays: c.CriticalDays, WarningDays: c.WarningDays, InfoDays: c.InfoDays,
	}
}

// locality returns where the node runs, or nil if the configuration does not say it.
func locality(l config.Locality) *wire.Locality {
	if l == (config.Locality{}) {
		return nil
	}
	return &wire.Locality{Region: l.Region, Zone: l.Zone}
}

// introductions returns how new client agents prove that they belong to the cluster, or nil if this agent gives them nothing.
func introductions(rt *config.Runtime) *supervisor.Introductions {
	a := rt.AutoConfig.Authorization
	if !a.Enabled {
		return nil
	}
	return &supervisor.Introductions{Method: a.Static.Method(), Assertions: a.Static.ClaimAssertions}
}

// CheckIntroductions returns what is wrong with the settings for new client agents that the configuration of a server has.
func CheckIntroductions(rt *config.Runtime) error { return introductions(rt).Check() }

// agentTokens returns the agent's own tokens.
func agentTokens(rt *config.Runtime) map[messages.TokenUse]string {
	a := rt.ACL
	return map[messages.TokenUse]string{
		messages.TokenForAgent: a.AgentToken.Reveal(), messages.TokenForRequests: a.DefaultToken.Reveal(),
		messages.TokenForRecovery: a.RecoveryToken.Reveal(), messages.TokenForReplication: a.ReplicationToken.Reveal(),
		messages.TokenForDefinitions: a.DefinitionsToken.Reveal(), messages.TokenForDNS: a.DNSToken.Reveal(),
	}
}

// connect returns the settings for the certificate authority. Its keys may be written in
// snake_case or in CamelCase.
func connect(c config.Connect) supervisor.Connect {
	s := supervisor.Connect{Enabled: c.Enabled, Provider: c.CAProvider, Config: map[string]any{}}
	s.VaultSecretDirs, s.GuardEnvoyOverrides = c.VaultSecretDirs, c.GuardEnvoyOverrides
	s.GuardSharedRouting = c.GuardSharedRouting
	for key, value := range c.CAConfig {
		if keyname.Equal(key, "clusterid") {
			s.ClusterID, _ = value.(string)
			continue
		}
		s.Config[key] = value
	}
	return s
}

// CheckCertificates returns what keeps an agent from starting with the certificates of a configuration, and
// warnings about them.
func CheckCertificates(rt *config.Runtime) (warnings []string, err error) {
	peers := certs.Peers{Expected: rt.BootstrapExpect > 1, ThroughGateways: rt.Connect.ThroughGateways}
	return certs.Check(rt.TLSInForce(), rt.Server, peers, rt.Datacenter, rt.Domain)
}

// nodeMeta returns the configured metadata, and the keys that every node of Consul has.
func nodeMeta(rt *config.Runtime) map[string]string {
	meta := map[string]string{"consul-network-segment": "", "consul-version": version.Compat}
	for k, v := range rt.NodeMeta {
		meta[k] = v
	}
	return meta
}

func addresses(all []messages.Listener) []string {
	var addrs []string
	for _, l := range all {
		if l.Network == "unix" {
			addrs = append(addrs, "unix://"+l.Address)
			continue
		}
		addrs = append(addrs, l.Address)
	}
	return addrs
}

func requestLimits(rt *config.Runtime) messages.RequestLimits {
	limits, quotas := rt.Limits.Requests, rt.Quotas
	limits.Quotas = &quotas
	return limits
}
