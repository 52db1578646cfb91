package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/connect/mesh"
	"github.com/actor-consul/consul/actors/dns"
	"github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/rpc"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// raftStatus and wanView return what only servers have. They are nil on client agents.
func (b *builder) raftStatus() *messages.Published[messages.RaftStatus] {
	if !b.cfg.Server {
		return nil
	}
	return &b.raft
}

func (b *builder) wanView() *messages.Published[messages.PoolView] {
	if !b.has(wanName) {
		return nil
	}
	return &b.wan
}

// stateAge returns a function for the possible age of this agent's catalog.
func (b *builder) stateAge() func() time.Duration {
	began := time.Now()
	return func() time.Duration { return dns.StateAge(b.raft.Load(), b.replicaContact.Age(), began, time.Now()) }
}

func (b *builder) dns() actor.Producer {
	return dns.New(dns.Config{
		Served:     &b.served.dns,
		Logger:     b.logger(dns.Name),
		Conditions: b.reporter(dns.Name),
		Addrs:      b.cfg.DNS.Addrs,
		Domain:     b.cfg.DNS.Domain,
		AltDomain:  b.cfg.DNS.AltDomain,
		Datacenter: b.cfg.Node.Datacenter,
		NodeName:   b.cfg.Node.Name,
		Locality:   b.cfg.Node.Locality,
		View:       dns.SettledView(b.dnsView, &b.raft),
		Age:        b.stateAge(),
		Omitted:    &b.omitted,
		Client:     !b.cfg.Server,
		Rights:     b.dnsRights,
		DNS:        b.cfg.Settings.DNS,
		LAN:        &b.lan,
		Remote:     b.remoteCatalog(b.dnsAccess),
		As: func(token string) dns.Caller {
			access := func() dispatch.Access { return b.invoker.As(acl.Token(token)) }
			return dns.Caller{Rights: access().Rights(), Remote: b.remoteCatalog(access), Execute: executeQuery(access)}
		},

		Responder:         &b.responder,
		TranslateWANAddrs: b.cfg.TranslateWANAddrs,
		IPv6:              wire.HasIPv6(b.cfg.Node.Address, b.cfg.Node.TaggedAddresses[wire.TaggedAddressLANIPv6]),
		Execute:           executeQuery(b.dnsAccess),
		QueryNames: func(ctx context.Context, dc string) (names []string, err error) {
			var reply wire.IndexedPreparedQueries
			args := &wire.DCSpecificRequest{Datacenter: dc, QueryOptions: wire.QueryOptions{AllowStale: true}}
			err = dispatch.Read(ctx, b.dnsAccess(), endpoint.PreparedQueryList, args, &reply)
			for _, q := range reply.Queries {
				names = append(names, q.Name)
			}
			return names, err
		},
	})
}

func executeQuery(access func() dispatch.Access) func(context.Context, *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error) {
	return func(ctx context.Context, args *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error) {
		reply := new(wire.PreparedQueryExecuteResponse)
		return reply, dispatch.Do(ctx, access(), dispatch.PreparedQueryExecute, args, reply)
	}
}

// remoteCatalog returns the functions with which DNS looks up names at other servers.
func (b *builder) remoteCatalog(access func() dispatch.Access) *dns.RemoteCatalog {
	return &dns.RemoteCatalog{
		Node: func(ctx context.Context, args *wire.NodeSpecificRequest) (*wire.Node, error) {
			reply := new(wire.IndexedNodeServices)
			err := dispatch.ReadFresh(ctx, access(), endpoint.NodeServices, args, reply)
			if err != nil || reply.NodeServices == nil {
				return nil, err
			}
			return reply.NodeServices.Node, nil
		},
		Datacenters: func(ctx context.Context) (names []string, err error) {
			err = dispatch.Do(ctx, access(), dispatch.ListDatacenters, &wire.DatacentersRequest{}, &names)
			return names, err
		},
		Instances: func(ctx context.Context, args *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
			reply := new(wire.IndexedCheckServiceNodes)
			err := dispatch.ReadFresh(ctx, access(), endpoint.HealthServiceNodes, args, reply)
			return reply.Nodes, err
		},
		VirtualIP: func(ctx context.Context, args *wire.ServiceSpecificRequest) (address string, err error) {
			err = dispatch.Read(ctx, access(), endpoint.VirtualIPForService, args, &address)
			return address, err
		},
		AtAddress: func(ctx context.Context, addr netip.Addr, opts wire.QueryOptions) (node, service string, err error) {
			return b.atAddress(ctx, access(), addr, opts)
		},
	}
}

// atAddress asks a server for the name of the node that has an address, or else of the service
// that has it.
func (b *builder) atAddress(ctx context.Context, access dispatch.Access, addr netip.Addr, opts wire.QueryOptions) (node, service string, err error) {
	nodes, matching := new(wire.IndexedNodes), opts
	matching.Filter = fmt.Sprintf("Address == %q", addr)
	err = dispatch.ReadFresh(ctx, access, endpoint.ListNodes, &wire.DCSpecificRequest{Datacenter: b.cfg.Node.Datacenter, QueryOptions: matching}, nodes)
	if err != nil {
		return "", "", err
	}
	if len(nodes.Nodes) > 0 {
		return nodes.Nodes[0].Node, "", nil
	}
	services := new(wire.IndexedServiceNodes)
	args := &wire.ServiceSpecificRequest{Datacenter: b.cfg.Node.Datacenter, ServiceAddress: addr.String(), QueryOptions: opts}
	if err := dispatch.ReadFresh(ctx, access, endpoint.ServiceNodes, args, services); err != nil || len(services.ServiceNodes) == 0 {
		return "", "", err
	}
	return "", services.ServiceNodes[0].ServiceName, nil
}

func (b *builder) http() actor.Producer {
	cfg := b.cfg
	return http.New(http.Config{
		Logger:         b.logger(http.Name),
		Addrs:          cfg.HTTP.Addrs,
		TLSAddrs:       cfg.HTTP.TLSAddrs,
		TLS:            b.keychain.HTTPS(),
		OwnConns:       b.ownConns,
		Memory:         b.memory,
		Socket:         cfg.Sockets,
		Invoker:        b.invoker,
		TokenView:      &b.tokens,
		Credentials:    &b.credentials,
		Audit:          b.address(toAudit, http.Name),
		Conditions:     b.reporter(http.Name),
		Event:          b.address(toEvent, http.Name),
		Certs:          b.address(toCerts, http.Name),
		Mesh:           b.address(toMesh, http.Name),
		HasMesh:        b.has(mesh.Name),
		GossipLAN:      b.address(toLAN, http.Name),
		GossipWAN:      b.address(toWAN, http.Name),
		Health:         b.address(toHealth, http.Name),
		Leave:          b.address(toLeave, http.Name),
		Local:          b.address(toLocal, http.Name),
		Logs:           b.address(toLogs, http.Name),
		Raft:           b.address(toRaft, http.Name),
		Tokens:         b.address(toTokens, http.Name),
		Supervisor:     b.address(toSupervisor, http.Name),
		Served:         &b.served.http,
		Tracer:         b.tracer,
		LeavePlan:      b.plannedSteps(),
		LANView:        &b.lan,
		WANView:        b.wanView(),
		RaftStatus:     b.raftStatus(),
		LocalView:      &b.local,
		Events:         &b.events,
		DNS:            &b.responder,
		Facts:          b.facts(),
		Settings:       cfg.Settings.HTTP,
		Limits:         b.httpLimits(),
		AllowWriteFrom: cfg.HTTP.AllowWriteFrom,
		BlockEndpoints: cfg.HTTP.BlockEndpoints,
		UI:             cfg.HTTP.UI,
		ParseHCL:       cfg.HTTP.ParseHCL,
		EnableDebug:    cfg.HTTP.EnableDebug || cfg.ACL.Enabled, // as in Consul; inherited ACLs that allow by default do not count

		DiscoveryMaxStale: cfg.HTTP.DiscoveryMaxStale,
		UnprintablePaths:  cfg.HTTP.UnprintablePaths,
		ValidateKeys:      cfg.HTTP.ValidateKeys,
		Defaults:          b.defaults,
		TranslateWANAddrs: cfg.TranslateWANAddrs,

		Metrics:        cfg.HTTP.Metrics,
		ParseLogFilter: logs.ParseFilter,
	})
}

func (b *builder) httpLimits() http.Limits {
	h := b.cfg.HTTP
	return http.Limits{
		MaxRequests:    b.httpRequests(),
		MaxHeaderBytes: h.MaxHeaderBytes, MaxBodyBytes: h.MaxBodyBytes,
		HandshakeTimeout: h.HandshakeTimeout, ReadHeaderTimeout: cmp.Or(h.ReadHeaderTimeout, h.HandshakeTimeout),
		BodyTimeout: h.ReadTimeout, WriteTimeout: h.WriteTimeout, IdleTimeout: h.IdleTimeout,
		KVMaxValueSize: h.KVMaxValueSize, TxnMaxReqLen: h.TxnMaxReqLen, TxnMaxOps: h.TxnMaxOps,
		ServiceMaxMeta: b.cfg.Services.ServiceMaxMeta,
	}
}

// facts returns what the HTTP API shows about this agent.
func (b *builder) facts() http.Facts {
	cfg := b.cfg
	return http.Facts{
		NodeName:    cfg.Node.Name,
		NodeID:      cfg.Node.ID,
		Datacenter:  cfg.Node.Datacenter,
		Domains:     slices.DeleteFunc([]string{cfg.DNS.Domain, cfg.DNS.AltDomain}, func(name string) bool { return name == "" }),
		Server:      cfg.Server,
		Bootstrap:   cfg.Raft.Bootstrap,
		Version:     cfg.Version.Compat,
		OwnVersion:  cfg.Version.Own,
		Revision:    cfg.Version.Revision,
		BuildDate:   cfg.Version.Date,
		Connect:     cfg.Connect.Enabled,
		GRPCPort:    cfg.GRPC.Plain.Reported(),
		GRPCTLSPort: cfg.GRPC.Secure.Reported(),
	}
}

func (b *builder) rpc() actor.Producer {
	cfg := b.cfg
	var rules rpc.HTTPRules
	if !cfg.RPC.Explicit { // a port that the operator did not ask for must not bypass the restrictions of HTTP
		rules = rpc.HTTPRules{BlockEndpoints: cfg.HTTP.BlockEndpoints, AllowWriteFrom: cfg.HTTP.AllowWriteFrom}
	}
	return rpc.New(rpc.Config{
		Logger:     b.logger(rpc.Name),
		Listeners:  cfg.RPC.Listeners,
		Socket:     cfg.Sockets,
		Explicit:   cfg.RPC.Explicit,
		HTTPAddrs:  cfg.HTTP.Addrs,
		HTTPRules:  rules,
		Memory:     b.memory,
		NodeName:   cfg.Node.Name,
		Server:     cfg.Server,
		Datacenter: cfg.Node.Datacenter,
		Invoker:    b.invoker,
		Tokens:     &b.tokens,
		LAN:        b.address(toLAN, rpc.Name),
		WAN:        b.address(toWAN, rpc.Name),
		Leave:      b.address(toLeave, rpc.Name),
		Supervisor: b.address(toSupervisor, rpc.Name),
		Served:     &b.served.rpc,
		Audit:      b.address(toAudit, rpc.Name),
		Tracer:     b.tracer,
		Logs:       b.address(toLogs, rpc.Name),
		LANView:    &b.lan,
		WANView:    b.wanView(),
		Stats: rpc.NewStats(rpc.StatsConfig{
			Version:   cfg.Version.Compat,
			Revision:  cfg.Version.Revision,
			Server:    cfg.Server,
			Bootstrap: cfg.Raft.Bootstrap,
			Defaults:  b.defaults,
			LAN:       &b.lan,
			WAN:       b.wanView(),
			Raft:      b.raftStatus(),
			Agent:     func() map[string]string { return b.local.Load().Stats() },
		}),
		ParseLogFilter: logs.ParseFilter,

		HTTPMaxConnsPerClient: cfg.Settings.HTTP.MaxConnsPerClient,
	})
}
