package envoystats

import (
	"bytes"
	"net/url"
	"slices"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// Field numbers of envoy.service.accesslog.v3.StreamAccessLogsMessage and the types in it.
const (
	logsHTTP, logsTCP, logsEntries                        = 2, 3, 1
	entryCommon, entryConnection, entryResponse           = 1, 2, 4
	commonTLS, commonFlags, commonTags, commonTermination = 4, 16, 22, 25
	flagsConnectFailure                                   = 6
	tlsPeerCertificate, certificateNames, nameURI         = 5, 1, 1
	responseDetails, connectionReceived, connectionSent   = 6, 1, 2
	mapKey, mapValue                                      = 1, 2
)

// deniedByRBAC starts the details of a request or connection that an intention has denied.
const deniedByRBAC = "rbac_access_denied"

// maxCallers limits the samples of one report. Envoy sends a report for each 16 KiB, which is about 40 entries.
const maxCallers = 1024

// callers collects the entries of one report.
type callers struct {
	snap    *proxy.Snapshot
	samples []telemetry.Sample
	index   map[[2]string]int // by SPIFFE ID and linked service
}

// Inbound returns the samples in an encoded StreamAccessLogsMessage.
func Inbound(report []byte, snap *proxy.Snapshot) ([]telemetry.Sample, error) {
	if err := message(report).check(); err != nil {
		return nil, err
	}
	c := callers{snap: snap, index: map[[2]string]int{}}
	for entry := range message(report).get(logsHTTP).all(logsEntries) {
		if bytes.HasPrefix(entry.get(entryResponse).get(responseDetails), []byte(deniedByRBAC)) {
			c.add(entry.get(entryCommon), telemetry.Counts{Requests: 1, Denied: 1})
		}
	}
	for entry := range message(report).get(logsTCP).all(logsEntries) {
		c.add(entry.get(entryCommon), connectionOf(entry))
	}
	return c.samples, nil
}

func connectionOf(entry message) telemetry.Counts {
	common, transferred := entry.get(entryCommon), entry.get(entryConnection)
	switch {
	case bytes.HasPrefix(common.get(commonTermination), []byte(deniedByRBAC)):
		return telemetry.Counts{Connections: 1, Denied: 1}
	case common.get(commonFlags).get(flagsConnectFailure).uint() != 0:
		return telemetry.Counts{Connections: 1, FailedConnections: 1}
	}
	return telemetry.Counts{Connections: 1, BytesSent: transferred.get(connectionReceived).uint(), BytesReceived: transferred.get(connectionSent).uint()}
}

// add counts an entry. It skips connections without a certificate, such as health checks of the proxy's port.
func (c *callers) add(common message, counts telemetry.Counts) {
	var id, linked message
	for name := range common.get(commonTLS).get(tlsPeerCertificate).all(certificateNames) {
		if id = name.get(nameURI); id != nil {
			break
		}
	}
	for tag := range common.all(commonTags) {
		if string(tag.get(mapKey)) == envoy.LinkedTag {
			linked = tag.get(mapValue)
		}
	}
	key := [2]string{string(id), string(linked)}
	at, known := c.index[key]
	if !known {
		if len(id) == 0 || len(c.samples) == maxCallers {
			return
		}
		in := c.callee(key[1])
		if in == nil {
			return
		}
		at, c.index[key] = len(c.samples), len(c.samples)
		c.samples = append(c.samples, telemetry.Sample{Side: telemetry.Inbound, Other: c.caller(key[0], in), Linked: key[1]})
	}
	c.samples[at].Add(counts)
}

// callee returns the service that an entry is about, or nil if the proxy does not represent it.
func (c *callers) callee(linked string) *proxy.Inbound {
	sidecar := c.snap.Service.Kind == wire.ServiceKindConnectProxy
	for _, in := range c.snap.Inbound {
		if sidecar && linked == "" || !sidecar && in.Service == linked {
			return in
		}
	}
	return nil
}

// caller returns the service with a SPIFFE ID. It has no name if the ID is not a service's, like a mesh gateway's.
func (c *callers) caller(spiffeID string, in *proxy.Inbound) telemetry.Service {
	uri, err := url.Parse(spiffeID)
	if err != nil {
		return telemetry.Service{}
	}
	id, err := identity.ParseServiceID(uri)
	if err != nil {
		return telemetry.Service{}
	}
	if at := slices.IndexFunc(in.Peers, func(p *proxy.Peer) bool { return p.TrustDomain == id.TrustDomain }); at >= 0 {
		return telemetry.Service{Name: id.Name, Peer: in.Peers[at].Name}
	}
	if id.Datacenter == c.snap.Datacenter {
		id.Datacenter = ""
	}
	return telemetry.Service{Name: id.Name, Datacenter: id.Datacenter}
}
