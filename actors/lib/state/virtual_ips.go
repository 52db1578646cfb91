package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Every service in the mesh has a virtual address, which proxies intercept. It belongs to the
// name of the service, as long as there is an instance or a config entry with that name. All
// servers choose the same addresses, as those of Consul do.

func local(service string) wire.PeeredServiceName {
	return wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: service}}
}

func (q *Queries) virtualIP(s wire.PeeredServiceName) *wire.ServiceVirtualIP {
	return first[wire.ServiceVirtualIP](q.tx, tableVirtualIPs, byID, s.Peer, s.ServiceName.Name)
}

// VirtualIP returns the virtual address of a service, or nothing.
func (q *Queries) VirtualIP(ws memdb.WatchSet, s wire.PeeredServiceName) string {
	ch, row := firstWatch[wire.ServiceVirtualIP](q.tx, tableVirtualIPs, byID, s.Peer, s.ServiceName.Name)
	watch(ws, ch)
	if row != nil {
		return row.IP.String()
	}
	return ""
}

// assignVirtualIP returns the virtual address of a service. If it has none, it gets one.
func (tx *Tx) assignVirtualIP(s wire.PeeredServiceName) (string, error) {
	row := tx.virtualIP(s)
	if row == nil {
		ip, err := tx.nextVirtualIP()
		if err != nil {
			return "", err
		}
		row = &wire.ServiceVirtualIP{Service: s, IP: ip, RaftIndex: wire.RaftIndex{CreateIndex: tx.idx, ModifyIndex: tx.idx}}
		insert(tx.tx, tableVirtualIPs, row)
		tx.raiseIndexes(tableVirtualIPs)
	}
	return row.IP.String(), nil
}

// nextVirtualIP returns the address that was freed last or, if there is none, a new one.
func (tx *Tx) nextVirtualIP() (wire.VirtualIP, error) {
	if free := first[wire.FreeVirtualIP](tx.tx, tableFreeVirtualIPs, byID, freeKey(false)); free != nil {
		remove(tx.tx, tableFreeVirtualIPs, free)
		return free.IP, nil
	}
	var last wire.VirtualIP
	if counter := first[wire.FreeVirtualIP](tx.tx, tableFreeVirtualIPs, byID, freeKey(true)); counter != nil {
		last = counter.IP
	}
	ip, err := last.Next()
	if err != nil {
		return nil, err
	}
	insert(tx.tx, tableFreeVirtualIPs, &wire.FreeVirtualIP{IP: ip, IsCounter: true})
	return ip, nil
}

// freeKey is the key of a row with a free address. There is one at most, besides the counter:
// servers of Consul forget the others, too.
func freeKey(counter bool) string {
	if counter {
		return "counter"
	}
	return "free"
}

// freeVirtualIP takes the virtual address from a service that has no instances, and neither
// config entries nor a terminating gateway, apart from the one that is named.
func (tx *Tx) freeVirtualIP(s wire.PeeredServiceName, exceptGateway string) {
	row, name := tx.virtualIP(s), s.ServiceName.Name
	if row == nil || tx.SystemMetadata(nil, wire.MetadataVirtualIPs) == "" || s.Peer == "" && tx.ServiceExists(name) {
		return
	}
	for _, kind := range configentry.VirtualIPKinds {
		if first[configEntry](tx.tx, tableConfigEntries, byID, kind, name) != nil {
			return
		}
	}
	if tx.SystemMetadata(nil, wire.MetadataGatewayVirtualIPs) != "" {
		for gateway := range scan[configEntry](tx.tx, tableConfigEntries, byKind, api.TerminatingGateway) {
			if !identity.Equal(gateway.GetName(), exceptGateway) && slices.ContainsFunc(linkedServices(gateway.ConfigEntry), func(linked string) bool { return identity.Equal(linked, name) }) {
				return
			}
		}
	}
	remove(tx.tx, tableVirtualIPs, row)
	insert(tx.tx, tableFreeVirtualIPs, &wire.FreeVirtualIP{IP: row.IP})
	tx.raiseIndexes(tableVirtualIPs)
}

// behindWildcard reports whether an instance was behind a terminating gateway that leads to
// all services. Its service then keeps the virtual address.
func (tx *Tx) behindWildcard(s *wire.NodeService) bool {
	if s.Kind != wire.ServiceKindTypical || s.Connect.Native || s.Service == wire.ConsulServiceName || tx.SystemMetadata(nil, wire.MetadataGatewayVirtualIPs) == "" {
		return false
	}
	for gateway := range scan[configEntry](tx.tx, tableConfigEntries, byKind, api.TerminatingGateway) {
		if slices.Contains(linkedServices(gateway.ConfigEntry), wire.WildcardName) {
			return true
		}
	}
	return false
}

// linkedServices returns the services behind a terminating gateway.
func linkedServices(e wire.ConfigEntry) (names []string) {
	if gateway, ok := e.(*api.TerminatingGatewayConfigEntry); ok {
		for _, s := range gateway.Services {
			names = append(names, s.Name)
		}
	}
	return names
}

// hasVirtualIP reports whether a config entry gives a service a virtual address.
func hasVirtualIP(e wire.ConfigEntry) bool {
	wildcard := e.GetKind() == api.ServiceIntentions && strings.Contains(e.GetName(), wire.WildcardName)
	return e.GetName() != "" && !wildcard && slices.Contains(configentry.VirtualIPKinds, e.GetKind())
}

// withVirtualIPs returns an instance with the virtual addresses of its service or, for a
// terminating gateway, of the services behind it. It does not change s.
func (tx *Tx) withVirtualIPs(s *wire.NodeService) (*wire.NodeService, error) {
	addresses := map[string]wire.ServiceAddress{}
	if names := connectName(s); len(names) > 0 && names[0] != "" && tx.SystemMetadata(nil, wire.MetadataVirtualIPs) != "" {
		address, err := tx.assignVirtualIP(wire.PeeredServiceName{Peer: s.PeerName, ServiceName: wire.ServiceName{Name: names[0]}})
		if err != nil {
			return nil, err
		}
		addresses[wire.TaggedAddressVirtualIP] = wire.ServiceAddress{Address: address, Port: s.Port}
	}
	if s.PeerName == "" && s.Kind == wire.ServiceKindTerminatingGateway && tx.SystemMetadata(nil, wire.MetadataGatewayVirtualIPs) != "" {
		if row := first[configEntry](tx.tx, tableConfigEntries, byID, api.TerminatingGateway, s.Service); row != nil {
			linked, err := tx.gatewayAddresses(row.ConfigEntry)
			if err != nil {
				return nil, err
			}
			maps.Copy(addresses, linked)
		}
	}
	if len(addresses) == 0 {
		return s, nil
	}
	changed := *s
	changed.TaggedAddresses = maps.Clone(s.TaggedAddresses)
	if changed.TaggedAddresses == nil {
		changed.TaggedAddresses = map[string]wire.ServiceAddress{}
	}
	maps.Copy(changed.TaggedAddresses, addresses)
	return &changed, nil
}

// gatewayAddresses returns the virtual addresses of the services behind a terminating gateway,
// by the tags under which its instances have them.
func (tx *Tx) gatewayAddresses(e wire.ConfigEntry) (map[string]wire.ServiceAddress, error) {
	addresses := map[string]wire.ServiceAddress{}
	for _, name := range linkedServices(e) {
		address, err := tx.assignVirtualIP(local(name))
		if err != nil {
			return nil, err
		}
		addresses[wire.TaggedAddressVirtualIP+":"+name] = wire.ServiceAddress{Address: address}
	}
	return addresses, nil
}

// linkServices applies the config entry of a terminating gateway. It assigns virtual addresses to the services that the entry
// lists, writes all of these addresses into the instances of the gateway, and frees those of services that are no longer
// listed. existing is the entry that next replaces, or nil.
func (tx *Tx) linkServices(next, existing wire.ConfigEntry) error {
	if next.GetKind() != api.TerminatingGateway || tx.SystemMetadata(nil, wire.MetadataGatewayVirtualIPs) == "" {
		return nil
	}
	was, is := linkedServices(existing), linkedServices(next)
	if existing != nil && slices.Equal(was, is) {
		return nil
	}
	addresses, err := tx.gatewayAddresses(next)
	if err != nil {
		return err
	}
	for _, row := range scanAll[nodeService](tx.tx, tableServices, byService, next.GetName()) {
		service := *row.Service
		service.TaggedAddresses = maps.Clone(addresses)
		for tag, address := range row.Service.TaggedAddresses {
			if !strings.HasPrefix(tag, wire.TaggedAddressVirtualIP+":") {
				service.TaggedAddresses[tag] = address
			}
		}
		if !tx.sameService(&service, row.Service) {
			service.Tags = append([]string{}, service.Tags...) // not nil, as in Consul
			if service.Meta == nil {
				service.Meta = map[string]string{}
			}
			tx.putService(row, &nodeService{Node: row.Node, Service: &service})
		}
	}
	if tx.ServiceExists(next.GetName()) {
		return nil // the services keep their addresses as long as the gateway has instances
	}
	for _, name := range without(was, is) {
		if first[nodeService](tx.tx, tableServices, byConnect, name) == nil {
			tx.freeVirtualIP(local(name), next.GetName())
		}
	}
	return nil
}

// SetManualIPs gives a service further virtual addresses, and takes them from other services.
func (tx *Tx) SetManualIPs(r *wire.ServiceVirtualIP) (reply wire.ManualVirtualIPsResponse) {
	row := tx.virtualIP(r.Service)
	if row == nil {
		return reply
	}
	for _, other := range scanAll[wire.ServiceVirtualIP](tx.tx, tableVirtualIPs, byID+prefixOf) {
		if identity.Equal(other.Service.ServiceName.Name, r.Service.ServiceName.Name) {
			continue
		}
		if rest := without(other.ManualIPs, r.ManualIPs); len(rest) < len(other.ManualIPs) {
			changed := *other
			changed.ManualIPs, changed.ModifyIndex = rest, tx.idx
			insert(tx.tx, tableVirtualIPs, &changed)
			reply.UnassignedFrom = append(reply.UnassignedFrom, other.Service)
		}
	}
	changed := *row
	changed.ManualIPs, changed.ModifyIndex = r.ManualIPs, tx.idx
	insert(tx.tx, tableVirtualIPs, &changed)
	tx.raiseIndexes(tableVirtualIPs)
	reply.Found = true
	return reply
}

// recordedVirtualIP is the record of a virtual address in a snapshot. Before version 1.13 of
// Consul, Service had only a name.
type recordedVirtualIP struct {
	Service struct {
		wire.PeeredServiceName
		Name string
	}
	IP        wire.VirtualIP
	ManualIPs []string
	wire.RaftIndex
}

func (tx *Tx) restoreVirtualIP(r *recordedVirtualIP) error {
	row := &wire.ServiceVirtualIP{Service: r.Service.PeeredServiceName, IP: r.IP, ManualIPs: r.ManualIPs, RaftIndex: r.RaftIndex}
	if row.Service.ServiceName.Name == "" {
		row.Service.ServiceName.Name = r.Service.Name
	}
	insert(tx.tx, tableVirtualIPs, row)
	tx.raiseIndexesTo(r.ModifyIndex, tableVirtualIPs)
	return nil
}

func (tx *Tx) restoreFreeVirtualIP(r *wire.FreeVirtualIP) error {
	insert(tx.tx, tableFreeVirtualIPs, r)
	return nil
}
