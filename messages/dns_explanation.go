package messages

import (
	"errors"
	"net/netip"

	"github.com/actor-consul/consul/messages/secret"
)

// DNSQuestion is a query to explain to the holder of Token.
type DNSQuestion struct {
	Name, Type string
	Client     netip.Addr
	Token      secret.Text
}

// ErrInvalidDNSQuestion is the error for a DNSQuestion that no client could send.
var ErrInvalidDNSQuestion = errors.New("invalid DNS name or record type: use a name such as web.service.consul, and a type such as A, AAAA or SRV")

// DNSExplanation describes how an agent answers a DNS query, as returned by GET /v1/agent/dns/explain.
type DNSExplanation struct {
	Name, Type string
	Domain     string // of the agent
	Listening  bool   // the agent has a DNS port
	Lookup     DNSLookup

	Code    string // such as NXDOMAIN; empty if recursors would respond, or the caller's request has failed
	Records int    // before a_record_limit and a client's size apply
	Cause   DNSCause
	Reason  string // the text of the Extended DNS Error

	Instances   []DNSInstance
	Withheld    bool            // the DNS token can read more than the caller's, so the real response may differ
	Error       string          // of a request with the caller's token, whose instances are then missing
	Lacks       []DNSPermission // of the DNS token, in this datacenter
	Anonymous   bool            // DNS uses the anonymous token
	HiddenThere bool            // the servers hide instances of another datacenter or a peer from the DNS token
}

// DNSLookup is the meaning of a DNS name.
type DNSLookup struct {
	Kind                   string // such as service, node or query; empty if the name refers to no object
	Name                   string
	Tags                   []string
	Port, Datacenter, Peer string
}

// DNSInstance says whether a response has an instance, or why not.
type DNSInstance struct {
	Node, ID, Address string
	Tags              []string
	Returned          bool
	Reason            string
	Check             string // the ID of the check that removes the instance, if one does
}

// DNSPermission is the permission to read a service or a node.
type DNSPermission struct{ Resource, Name string }

// DNSCause classifies the reasons for a response without answers.
type DNSCause string

// The causes.
const (
	DNSInvalidName       DNSCause = "invalid-name"
	DNSOutsideDomain     DNSCause = "outside-domain"
	DNSUnavailable       DNSCause = "unavailable"
	DNSUnknownDatacenter DNSCause = "unknown-datacenter"
	DNSUnknownService    DNSCause = "unknown-service"
	DNSUnknownNode       DNSCause = "unknown-node"
	DNSUnknownAddress    DNSCause = "unknown-address"
	DNSUnknownQuery      DNSCause = "unknown-query"
	DNSEmptyQuery        DNSCause = "empty-query"
	DNSNotInMesh         DNSCause = "not-in-mesh"
	DNSNoTag             DNSCause = "no-tag"
	DNSNoPort            DNSCause = "no-port"
	DNSUnhealthy         DNSCause = "unhealthy"
	DNSNoRecords         DNSCause = "no-records"
)
