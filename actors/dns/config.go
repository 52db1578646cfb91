package dns

import (
	"context"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Config is what the listener needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger        // required
	Conditions condition.Reporter // optional

	// Addrs are the addresses to listen at, over UDP and TCP: ip:port. Empty: the
	// listener does not listen.
	Addrs []string

	Domain     string // the name of the zone, such as "consul."; required
	AltDomain  string // another name of the zone; optional
	Datacenter string // required
	NodeName   string // of this agent, as a label of metrics; required

	// Locality is where this agent runs. nil: unknown, so locality_aware_lookup has no effect.
	Locality *wire.Locality

	// View returns the newest state, or nil. Its index is 0 until the state is restored.
	// View is called on many goroutines and must not block. Required.
	View func() *state.View

	// Client is true on a client agent. While its View has no state, the servers of its own
	// datacenter are asked through Remote. On a server, such queries get SERVFAIL.
	Client bool

	// Rights returns the rights that all DNS clients have. It is called like View.
	// Required.
	Rights func() acl.Rights

	// Age returns the possible age of the newest state. It is called like View. Optional:
	// without it, the age is always 0.
	Age func() time.Duration

	// Omitted has the instances to omit while there is no leader. Optional.
	Omitted *messages.Published[omitted.Set]

	// LAN has the servers to name in NS records while the catalog has none. Optional.
	LAN *messages.Published[messages.PoolView]

	// Remote looks up names at servers of other datacenters. nil: there are no other
	// datacenters.
	Remote *RemoteCatalog
	// TranslateWANAddrs answers with the WAN addresses of nodes and services in other
	// datacenters, if they have one (translate_wan_addrs).
	TranslateWANAddrs bool
	// IPv6 is true if the agent has an IPv6 address. Virtual names then also have AAAA records.
	IPv6 bool
	// Execute executes a prepared query. It is called on many goroutines and may block.
	// nil: there are no prepared queries.
	Execute func(context.Context, *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error)
	// QueryNames returns the names of the prepared queries of a datacenter; the empty
	// string means our own. It is called like Execute. Optional. With it, a name that is
	// only the end of a query's name gets the answer NOERROR instead of NXDOMAIN.
	QueryNames func(ctx context.Context, dc string) ([]string, error)

	// As returns the caller with a token. Required with Responder.
	As func(token string) Caller

	// DNS has the settings until the first Reconfigure.
	DNS messages.DNSConfig

	Limits Limits

	// Responder receives the functions that answer and explain queries from gRPC and HTTP, while the actor listens. Optional.
	Responder *messages.Published[messages.DNSResponder]

	// Bound receives the addresses of the listener, in the order of Addrs, before the
	// actor reports that it is ready. Optional.
	Bound *messages.Published[[]netip.AddrPort]

	// Served counts the requests. Optional.
	Served *listener.Counter
}

// Limits protect the listener from overload. Zero values are replaced by DefaultLimits.
type Limits struct {
	TCPConns           int           // at the same time; a new connection replaces an idle one, or is closed
	TCPConnsPerAddress int           // at the same time; default: a quarter of TCPConns
	TCPQueries         int           // on one connection, which is then closed
	TCPLateAnswers     int           // queries that wait for other servers without holding up their connections
	ReadTimeout        time.Duration // for the first query on a connection
	IdleTimeout        time.Duration // for each further query
	WriteTimeout       time.Duration // for a client to receive an answer
	Recursions         int           // queries that wait for recursors at the same time

	RemoteLookups   int           // queries that wait for other datacenters at the same time
	RemoteTimeout   time.Duration // for an answer of another datacenter
	PreparedQueries int           // that are executed at the same time
}

// DefaultLimits are high enough for resolvers, and bound the resources that other clients
// can hold.
func DefaultLimits() Limits {
	return Limits{
		TCPConns:       512,
		TCPQueries:     4096, // a resolver keeps its connection open
		TCPLateAnswers: 1024,
		ReadTimeout:    2 * time.Second,
		IdleTimeout:    8 * time.Second, // as in miekg/dns
		WriteTimeout:   2 * time.Second,
		Recursions:     1024,

		RemoteLookups:   1024,
		RemoteTimeout:   3 * time.Second, // shorter than the timeout of a resolver
		PreparedQueries: 1024,
	}
}

func (l Limits) orDefaults() Limits {
	d := DefaultLimits()
	orDefault(&l.TCPConns, d.TCPConns)
	orDefault(&l.TCPConnsPerAddress, max(1, l.TCPConns/4))
	orDefault(&l.TCPQueries, d.TCPQueries)
	orDefault(&l.TCPLateAnswers, d.TCPLateAnswers)
	orDefault(&l.ReadTimeout, d.ReadTimeout)
	orDefault(&l.IdleTimeout, d.IdleTimeout)
	orDefault(&l.WriteTimeout, d.WriteTimeout)
	orDefault(&l.Recursions, d.Recursions)
	orDefault(&l.RemoteLookups, d.RemoteLookups)
	orDefault(&l.RemoteTimeout, d.RemoteTimeout)
	orDefault(&l.PreparedQueries, d.PreparedQueries)
	return l
}

func orDefault[T int | time.Duration](v *T, d T) {
	if *v <= 0 {
		*v = d
	}
}
