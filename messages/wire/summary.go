package wire

import (
	"fmt"
	"slices"
	"strings"
)

// ServiceSummary describes a service with its health, for the routes below /v1/internal/ui.
type ServiceSummary struct {
	Kind             ServiceKind `json:",omitempty"`
	Name             string
	Datacenter       string
	Tags             []string // of all instances
	Nodes            []string // one for each instance
	ExternalSources  []string // the systems that have registered instances, such as kubernetes
	InstanceCount    int
	ChecksPassing    int // of the instances, of their proxies and of their nodes; each check counts once
	ChecksWarning    int
	ChecksCritical   int
	GatewayConfig    GatewaySummary
	TransparentProxy bool // all its proxies are
	ConnectNative    bool
	PeerName         string `json:",omitempty"` // from which it is imported
}

// GatewaySummary is what gateways add to the summary of a service.
type GatewaySummary struct {
	AssociatedServiceCount int      `json:",omitempty"` // behind this gateway
	Addresses              []string `json:",omitempty"` // under which clients reach the service at its ingress gateway
}

// ListedService is a service in /v1/internal/ui/services.
type ListedService struct {
	ServiceSummary
	ConnectedWithProxy   bool // a proxy of the mesh leads to the service
	ConnectedWithGateway bool // a gateway that runs leads to the service
}

// ListedHealth is a service in /v1/internal/ui/services?health. It determines each instance's state without the many passing checks.
type ListedHealth struct {
	ListedService
	// Listed is set if the service appears in lists. As in Consul, mesh proxies do not, unless one fails that has no instance behind it.
	Listed bool `json:",omitempty"`
	// Failing maps a node to the instances whose own checks or proxies do not pass, each represented by those checks.
	Failing map[string][]HealthChecks `json:",omitempty"`
	// NodeChecks maps a node to its failing checks. Only one of the node's services has them, because their output can be large.
	NodeChecks map[string]HealthChecks `json:",omitempty"`
	// MinInstances is the service's min-instances in this datacenter. It is omitted if ACLs hide one of its instances.
	MinInstances int `json:",omitempty"`
}

// BriefService holds the fields of ListedHealth that pages and commands use, and omits the empty ones. The cost of JSON depends on the
// number of fields.
type BriefService struct {
	Name                         string
	Kind                         ServiceKind               `json:",omitempty"`
	PeerName                     string                    `json:",omitempty"`
	Tags, Nodes, ExternalSources []string                  `json:",omitempty"`
	InstanceCount, MinInstances  int                       `json:",omitempty"`
	Listed                       bool                      `json:",omitempty"`
	Failing                      map[string][]HealthChecks `json:",omitempty"`
	NodeChecks                   map[string]HealthChecks   `json:",omitempty"`
}

// Brief returns the service's brief form.
func (s *ListedHealth) Brief() BriefService {
	return BriefService{s.Name, s.Kind, s.PeerName, s.Tags, s.Nodes, s.ExternalSources, s.InstanceCount, s.MinInstances, s.Listed, s.Failing, s.NodeChecks}
}

// metaExternalSource is the key of the metadata that names the system that has registered a service.
const metaExternalSource = "external-source"

// summaries has the summary of each service by its name.
type summaries struct {
	byName  map[string]*ListedService
	list    []*ListedService            // in the order of the instances, which is often almost sorted
	counted map[checkOfService]struct{} // the checks of nodes, which several instances can share
}

type checkOfService struct {
	service     *ListedService
	node, check string
}

func summarize(instances CheckServiceNodes) *summaries {
	all := &summaries{byName: make(map[string]*ListedService, len(instances)/2), counted: map[checkOfService]struct{}{}}
	for _, n := range instances {
		s := all.of(n.Service.Service)
		s.add(&n)
		all.countChecks(s, n.Checks)
		if n.Service.Kind != ServiceKindConnectProxy || n.Service.Proxy.DestinationServiceName == "" {
			continue
		}
		destination, transparent := all.of(n.Service.Proxy.DestinationServiceName), n.Service.Proxy.Mode == "transparent"
		destination.TransparentProxy = transparent && (destination.TransparentProxy || !destination.ConnectedWithProxy)
		destination.ConnectedWithProxy = true
		if destination != s {
			all.countChecks(destination, n.Checks)
		}
	}
	for _, s := range all.list {
		slices.Sort(s.Tags)
		slices.Sort(s.Nodes)
	}
	return all
}

// of returns the summary of a service. It is empty if there is none yet.
func (all *summaries) of(name string) *ListedService {
	s := all.byName[name]
	if s == nil {
		s = &ListedService{ServiceSummary: ServiceSummary{Name: name}}
		all.byName[name], all.list = s, append(all.list, s)
	}
	return s
}

func (all *summaries) countChecks(s *ListedService, checks HealthChecks) {
	for _, c := range checks {
		if before := len(all.counted); c.ServiceID == "" {
			if all.counted[checkOfService{s, c.Node, c.CheckID}] = struct{}{}; len(all.counted) == before {
				continue
			}
		}
		switch c.Status {
		case HealthPassing:
			s.ChecksPassing++
		case HealthWarning:
			s.ChecksWarning++
		case HealthCritical:
			s.ChecksCritical++
		}
	}
}

func (all *summaries) sorted() []*ListedService {
	slices.SortFunc(all.list, func(a, b *ListedService) int { return strings.Compare(a.Name, b.Name) })
	return all.list
}

// add adds an instance, without its checks.
func (s *ServiceSummary) add(n *CheckServiceNode) {
	s.Kind, s.Datacenter = n.Service.Kind, n.Node.Datacenter
	s.InstanceCount++
	s.Nodes = append(s.Nodes, n.Node.Node)
	s.ConnectNative = s.ConnectNative || n.Service.Connect.Native
	for _, tag := range n.Service.Tags {
		if !slices.Contains(s.Tags, tag) {
			s.Tags = append(s.Tags, tag)
		}
	}
	if source := n.Service.Meta[metaExternalSource]; source != "" && !slices.Contains(s.ExternalSources, source) {
		s.ExternalSources = append(s.ExternalSources, source)
	}
}

// ListServices returns a summary for each service of the instances, sorted by name. gateways has the services behind all gateways.
func ListServices(instances CheckServiceNodes, gateways []*GatewayService) []*ListedService {
	all := summarize(instances)
	for _, g := range gateways {
		gateway, service := all.byName[g.Gateway.Name], all.byName[g.Service.Name]
		if gateway == nil {
			continue // it does not run
		}
		gateway.GatewayConfig.AssociatedServiceCount++
		if service != nil && service.InstanceCount > 0 {
			service.ConnectedWithGateway = true
		}
	}
	return all.sorted()
}

// ListImported is ListServices for instances of peers, which are sorted by peer. So is the result.
func ListImported(instances CheckServiceNodes) (list []*ListedService) {
	for len(instances) > 0 {
		peer, n := instances[0].Service.PeerName, 1
		for n < len(instances) && instances[n].Service.PeerName == peer {
			n++
		}
		for _, s := range ListServices(instances[:n], nil) {
			s.PeerName, list = peer, append(list, s)
		}
		instances = instances[n:]
	}
	return list
}

// SummarizeBehindGateway returns a summary for each service behind a gateway, sorted by name. hosts has the names under which
// clients find the ingress gateways of a service.
func SummarizeBehindGateway(dump []*ServiceInfo, hosts func(service string) []string) (list []*ServiceSummary) {
	var instances CheckServiceNodes
	seen := map[string]bool{} // services with several listeners have their instances several times
	for _, s := range dump {
		if s.Node == nil {
			continue
		}
		if id := s.Node.Node + "/" + s.Service.ID; !seen[id] {
			seen[id] = true
			instances = append(instances, CheckServiceNode{Node: s.Node, Service: s.Service, Checks: s.Checks})
		}
	}
	all := summarize(instances)
	for _, s := range dump {
		g, summary := s.GatewayService, all.of(s.GatewayService.Service.Name)
		if g.Port == 0 {
			continue
		}
		names := g.Hosts
		if len(names) == 0 {
			names = hosts(g.Service.Name)
		}
		for _, host := range names {
			if address := fmt.Sprintf("%s:%d", host, g.Port); !slices.Contains(summary.GatewayConfig.Addresses, address) {
				summary.GatewayConfig.Addresses = append(summary.GatewayConfig.Addresses, address)
			}
		}
	}
	for _, s := range all.sorted() {
		list = append(list, &s.ServiceSummary)
	}
	return list
}
