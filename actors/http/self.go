package http

import (
	"bytes"
	"encoding/json"
	"runtime"
	"slices"
	"strconv"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages"
)

// self is the answer of /v1/agent/self.
type self struct {
	Config      selfConfig
	DebugConfig json.RawMessage
	Coord       *coordinate.Coordinate
	Member      *member
	Stats       map[string]map[string]string
	Meta        map[string]string
	XDS         *proxyPorts `json:"xDS,omitempty"`
}

// proxyPorts says where proxies can call this agent. Programs such as Nomad look for the ports here.
type proxyPorts struct {
	SupportedProxies map[string][]string // their versions
	Port             int                 // that with TLS, if there is one
	Ports            struct{ Plaintext, TLS int }
}

// proxyPortsOf returns the ports for gRPC, or nil if there are none.
func proxyPortsOf(f *Facts) *proxyPorts {
	p := &proxyPorts{SupportedProxies: map[string][]string{}, Port: f.GRPCTLSPort}
	if f.Connect {
		p.SupportedProxies["envoy"] = mesh.EnvoyVersions
	}
	p.Ports.Plaintext, p.Ports.TLS = f.GRPCPort, f.GRPCTLSPort
	if p.Port <= 0 {
		p.Port = f.GRPCPort
	}
	if p.Port <= 0 {
		return nil
	}
	return p
}

type selfConfig struct {
	Datacenter        string
	PrimaryDatacenter string
	NodeName          string
	NodeID            string
	Revision          string
	Server            bool
	Version           string
	BuildDate         string
}

// agentSelf answers with the configuration, the member and the statistics of this agent.
func agentSelf(r *request) (*answer, error) {
	cfg := &r.api.cfg
	f, settings := &cfg.Facts, r.api.settings.Load()
	s := self{
		Config: selfConfig{
			Datacenter:        f.Datacenter,
			PrimaryDatacenter: cfg.Invoker.PrimaryDatacenter(),
			NodeName:          f.NodeName,
			NodeID:            f.NodeID,
			Revision:          f.Revision,
			Server:            f.Server,
			Version:           f.Version,
			BuildDate:         f.BuildDate,
		},
		Stats: stats(cfg),
		Meta:  settings.NodeMeta,
		XDS:   proxyPortsOf(f),
	}
	if view := load(cfg.LANView); view != nil {
		if m, ok := view.Member(view.Local); ok {
			shown := memberOf(m)
			s.Member = &shown
			if view.Coordinate != nil {
				s.Coord = view.Coordinate(view.Local)
			}
		}
	}
	if settings.DebugConfig == nil {
		return jsonAnswer(s), nil
	}
	debugConfig, err := settings.DebugConfig()
	if err != nil {
		return nil, err
	}
	return s.answerWith(r, debugConfig)
}

// answerWith inserts the encoded configuration, which has all service definitions. As a field, it would be validated for each request.
func (s *self) answerWith(r *request, debugConfig []byte) (*answer, error) {
	const field = `"DebugConfig":`
	rest, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	if err := r.memory.Take(r.Context(), int64(len(rest)+len(debugConfig))); err != nil {
		return nil, err
	}
	before, after, _ := bytes.Cut(rest, []byte(field+"null"))
	return jsonAnswer(encodedJSON(slices.Concat(before, []byte(field), debugConfig, after))), nil
}

// stats returns the values that `consul info` prints, grouped by the part of the agent.
func stats(cfg *Config) map[string]map[string]string {
	f := &cfg.Facts
	all := map[string]map[string]string{
		"agent": load(cfg.LocalView).Stats(),
		"build": {
			"prerelease": "", "version_metadata": "",
			"revision": f.Revision, "version": f.Version, "own_version": f.OwnVersion,
		},
		"consul": {
			"acl":    "disabled",
			"server": strconv.FormatBool(f.Server),
		},
		"runtime": {
			"arch":       runtime.GOARCH,
			"cpu_count":  strconv.Itoa(runtime.NumCPU()),
			"goroutines": strconv.Itoa(runtime.NumGoroutine()),
			"max_procs":  strconv.Itoa(threads.Max()),
			"os":         runtime.GOOS,
			"version":    runtime.Version(),
		},
	}
	if cfg.Defaults.Load().ACLs {
		all["consul"]["acl"] = "enabled"
	}
	for name, published := range map[string]*messages.Published[messages.PoolView]{"serf_lan": cfg.LANView, "serf_wan": cfg.WANView} {
		if view := load(published); view != nil {
			all[name] = view.Stats
		}
	}
	if !f.Server {
		all["consul"]["known_servers"] = strconv.Itoa(len(servers(load(cfg.LANView))))
		return all
	}
	status := load(cfg.RaftStatus)
	all["consul"]["bootstrap"] = strconv.FormatBool(f.Bootstrap)
	all["consul"]["known_datacenters"] = strconv.Itoa(len(cfg.Invoker.Datacenters()))
	all["consul"]["leader"] = strconv.FormatBool(status.Leads())
	all["consul"]["leader_addr"] = ""
	if why := status.WhyNoLeader(); why != "" {
		all["consul"]["no_leader_because"] = why
	}
	if status != nil {
		all["consul"]["leader_addr"] = status.LeaderAddr
		if status.Stats != nil {
			all["raft"] = status.Stats()
		}
	}
	return all
}
