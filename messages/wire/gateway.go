package wire

import (
	"cmp"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// GatewayService is a service that a mesh gateway makes reachable, according to the
// config entry of the gateway.
type GatewayService struct {
	Gateway      ServiceName
	Service      ServiceName
	GatewayKind  ServiceKind
	Port         int      `json:",omitempty"` // of the listener of an ingress gateway
	Protocol     string   `json:",omitempty"` // of the listener of an ingress gateway
	Hosts        []string `json:",omitempty"` // the host names of the service at an ingress gateway
	CAFile       string   `json:",omitempty"` // this and the next three: the TLS settings of a terminating gateway
	CertFile     string   `json:",omitempty"`
	KeyFile      string   `json:",omitempty"`
	SNI          string   `json:",omitempty"`
	FromWildcard bool     `json:",omitempty"` // the entry lists this service only through the wildcard
	// ServiceKind says what is behind a terminating gateway.
	ServiceKind GatewayServiceKind `json:",omitempty"`
	RaftIndex
}

// GatewayServiceKind is the kind of what is behind a terminating gateway. It is empty if nothing is known
// about the service.
type GatewayServiceKind string

// The kinds of what is behind a terminating gateway.
const (
	GatewayServiceInstances   GatewayServiceKind = "service"
	GatewayServiceDestination GatewayServiceKind = "destination" // hosts that are not in the catalog
)

// IndexedGatewayServices answers Catalog.GatewayServices.
type IndexedGatewayServices struct {
	Services []*GatewayService
	QueryMeta
}

// GatewayServices returns the services in the config entry of a gateway, in its
// order. The wildcard is one of them. For other config entries it returns nil.
// It omits services of other namespaces and partitions, which earlier releases have stored.
func GatewayServices(e ConfigEntry) []*GatewayService {
	switch e := PlainEntry(e).(type) {
	case *api.IngressGatewayConfigEntry:
		return ingressServices(e)
	case *api.TerminatingGatewayConfigEntry:
		return terminatingServices(e)
	default:
		return nil
	}
}

func ingressServices(e *api.IngressGatewayConfigEntry) []*GatewayService {
	var services []*GatewayService
	for _, l := range e.Listeners {
		for _, s := range l.Services {
			if !identity.IncludesDefault(e.Namespace, e.Partition, s.Namespace, s.Partition) {
				continue
			}
			services = append(services, &GatewayService{
				Gateway: ServiceName{Name: e.Name}, GatewayKind: ServiceKindIngressGateway,
				Service: ServiceName{Name: s.Name}, Port: l.Port,
				Protocol: strings.ToLower(cmp.Or(l.Protocol, "tcp")), Hosts: s.Hosts,
				RaftIndex: RaftIndex{CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex},
			})
		}
	}
	return services
}

func terminatingServices(e *api.TerminatingGatewayConfigEntry) []*GatewayService {
	var services []*GatewayService
	for _, s := range e.Services {
		if !identity.IncludesDefault(e.Namespace, e.Partition, s.Namespace) {
			continue
		}
		services = append(services, &GatewayService{
			Gateway: ServiceName{Name: e.Name}, GatewayKind: ServiceKindTerminatingGateway,
			Service: ServiceName{Name: s.Name},
			CAFile:  s.CAFile, CertFile: s.CertFile, KeyFile: s.KeyFile, SNI: s.SNI,
			RaftIndex: RaftIndex{CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex},
		})
	}
	return services
}

// ServiceInfo is an instance of a service behind a gateway. A service without instances has only a
// GatewayService.
type ServiceInfo struct {
	Node           *Node
	Service        *NodeService
	Checks         HealthChecks
	GatewayService *GatewayService
}

// IndexedServiceDump answers Internal.GatewayServiceDump.
type IndexedServiceDump struct {
	Dump []*ServiceInfo
	QueryMeta
}
