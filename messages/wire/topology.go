package wire

import (
	"cmp"
	"slices"
)

// ServiceTopology holds a service's upstreams and downstreams. The maps are keyed by service name.
type ServiceTopology struct {
	Upstreams           CheckServiceNodes
	Downstreams         CheckServiceNodes
	UpstreamDecisions   map[string]IntentionSummary
	DownstreamDecisions map[string]IntentionSummary
	MetricsProtocol     string            // of the service
	TransparentProxy    bool              // all of its proxies are transparent
	UpstreamSources     map[string]string // one of the constants below
	DownstreamSources   map[string]string
}

// The sources from which a connection between two services is known.
const (
	TopologyRegistration = "proxy-registration"
	TopologySpecific     = "specific-intention"
	TopologyWildcard     = "wildcard-intention"
	TopologyDefaultAllow = "default-allow"
	TopologyRouting      = "routing-config" // there are only config entries for the service
)

// IntentionSummary says whether one service may connect to another, and why.
type IntentionSummary struct {
	Allowed        bool // all requests are allowed
	HasPermissions bool
	ExternalSource string // the system that manages the intention
	HasExact       bool   // the intention names both services
	DefaultAllow   bool
}

// IndexedServiceTopology is the response to Internal.ServiceTopology.
type IndexedServiceTopology struct {
	ServiceTopology *ServiceTopology
	FilteredByACLs  bool
	QueryMeta
}

// TopologyResponse is the response of /v1/internal/ui/service-topology.
type TopologyResponse struct {
	Protocol         string
	TransparentProxy bool
	Upstreams        []*LinkedSummary
	Downstreams      []*LinkedSummary
	FilteredByACLs   bool
}

// LinkedSummary summarizes an upstream or downstream service.
type LinkedSummary struct {
	ServiceSummary
	Source    string
	Intention IntentionSummary
}

// Response returns the topology with summaries of the services, sorted by name.
func (r *IndexedServiceTopology) Response(datacenter string) *TopologyResponse {
	t := r.ServiceTopology
	shown := &TopologyResponse{
		Protocol: t.MetricsProtocol, TransparentProxy: t.TransparentProxy, FilteredByACLs: r.FilteredByACLs,
		Upstreams: linked(t.Upstreams, t.UpstreamSources, t.UpstreamDecisions), Downstreams: linked(t.Downstreams, t.DownstreamSources, t.DownstreamDecisions),
	}
	for name, source := range t.UpstreamSources {
		if source == TopologyRouting {
			shown.Upstreams = append(shown.Upstreams, &LinkedSummary{ServiceSummary{Name: name, Datacenter: datacenter}, source, t.UpstreamDecisions[name]})
		}
	}
	slices.SortFunc(shown.Upstreams, func(a, b *LinkedSummary) int { return cmp.Compare(a.Name, b.Name) })
	return shown
}

// linked summarizes the services and the ingress and API gateways among some instances, omitting other proxies.
func linked(instances CheckServiceNodes, sources map[string]string, decisions map[string]IntentionSummary) []*LinkedSummary {
	list := []*LinkedSummary{}
	for _, s := range summarize(instances).sorted() {
		switch s.Kind {
		case ServiceKindTypical, ServiceKindIngressGateway, ServiceKindAPIGateway:
			list = append(list, &LinkedSummary{s.ServiceSummary, sources[s.Name], decisions[s.Name]})
		}
	}
	return list
}
