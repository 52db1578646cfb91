package gossip

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// Profile is a set of memberlist's timings for one kind of network.
type Profile string

// The profiles. ProfileLocal is for a loopback network.
const (
	ProfileLAN   Profile = "lan"
	ProfileWAN   Profile = "wan"
	ProfileLocal Profile = "local"
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required

	// LogOutput takes what Serf and memberlist log: one line a write, such as
	// "[INFO] serf: EventMemberJoin: a 10.0.0.1", without a time. Nil discards it.
	LogOutput io.Writer

	// Calls counts the goroutines that wait for one of Serf's broadcasts. A stop cannot cancel them. Optional.
	Calls *sync.WaitGroup

	Pool       messages.Pool // required
	NodeName   string        // required; in the WAN pool, NAME.DATACENTER
	NodeID     string        // the tag id; empty: the agent is not checked for duplicate IDs
	Datacenter string        // required

	// Tags describe this agent to other members; see ServerTags and ClientTags.
	Tags map[string]string

	messages.PoolConfig

	// DataDir is the agent's data directory; this package uses its folder serf. If it
	// is empty, nothing is on disk, and the end of the process loses the peers and
	// changes of the keyring.
	DataDir string

	messages.EncryptConfig

	// Credentials holds the pool's keys, which the actor reads at each start and for each SyncGossipKeys. If it is set, EncryptKey and
	// the keyring file are ignored, and other members can neither list nor change the keys. Optional.
	Credentials *messages.Published[enroll.Credentials]

	RejoinAfterLeave bool
	RetryJoin        messages.RetryJoin // agents to join at the start, and whenever servers are missing
	JoinFirst        bool               // the start waits briefly for the first attempt of RetryJoin, so that Raft sees an existing cluster

	// Stopping tells whether the agent's leave is temporary. A server then keeps its peers in ReturnFile. Both are optional.
	Stopping   *messages.Published[messages.LeaveStarted]
	ReturnFile string

	Profile Profile // default: the one of Pool

	Subscribers ask.Subscribers[*messages.MembersChanged]
	Events      ask.Address[messages.Event] // receives UserEventReceived; optional
	Local       ask.Address[messages.Local] // receives PoolRejoined; optional

	Conditions condition.Reporter                       // optional; the WAN pool reports only failing joins
	Raft       *messages.Published[messages.RaftStatus] // empty on a client agent; optional

	// AwaitsRestore keeps the pool closed at the start, until it returns false. It must not block. The default returns false.
	AwaitsRestore func() bool

	View *messages.Published[messages.PoolView] // required; the actor publishes the members in it

	// Deregister returns the status of a node's Serf check, or "" if it finds none, and deregisters the node if that is critical.
	// The actor calls it from a goroutine for a node that has left, or is forced to leave. It may block. Optional.
	// For token, which may be empty, see messages.ForceLeave.
	Deregister func(ctx context.Context, node string, token secret.Text) (health string, err error)
	// RemovePeer removes a node from the peer set if it is a silent server that the leader's pool has forgotten. The actor calls it
	// before Deregister, only after a force-leave. id is empty unless this pool knew the node as a server. It may block. Optional.
	RemovePeer func(ctx context.Context, node, id string, token secret.Text) (removed bool, err error)

	// Gateways is set if the members of other datacenters are reached through mesh gateways. WAN pool only.
	Gateways messages.GatewayDial

	// network opens the sockets. The default is memberlist's; tests use a network in
	// memory.
	network func(*memberlist.NetTransportConfig) (network, error)
}

// withDefaults sets the defaults. It copies the tags, because the map belongs to the
// caller.
func (c Config) withDefaults() Config {
	c.Tags = maps.Clone(c.Tags)
	if c.Tags == nil {
		c.Tags = map[string]string{}
	}
	if c.NodeID != "" {
		c.Tags["id"] = c.NodeID
	}
	if c.Calls == nil {
		c.Calls = new(sync.WaitGroup)
	}
	if c.LogOutput == nil {
		c.LogOutput = io.Discard
	}
	if c.ReconnectTimeout == 0 {
		c.ReconnectTimeout = 72 * time.Hour
	}
	if c.RetryInterval == 0 {
		c.RetryInterval = 30 * time.Second
	}
	if c.AwaitsRestore == nil {
		c.AwaitsRestore = func() bool { return false }
	}
	if c.network == nil {
		c.network = openSockets
	}
	if c.Profile == "" {
		c.Profile = Profile(c.Pool)
	}
	return c
}

// check returns an error for a configuration that cannot work.
func (c Config) check() error {
	if err := checkName(c.NodeName); err != nil {
		return c.errorf("%w; choose another with -node", err)
	}
	if !c.Bind.Addr().IsValid() || c.Bind.Addr().Zone() != "" {
		return c.errorf("cannot listen on address %q; choose another with -bind, without a zone", c.Bind.Addr())
	}
	longest, _ := changeTags(c.Tags, lateTags)
	if err := checkTags(fitTags(longest)); err != nil {
		return c.errorf("%w; choose a shorter datacenter name", err)
	}
	return nil
}

// deregisters reports whether this agent deregisters the members whose leave it has missed.
func (c Config) deregisters() bool { return c.Tags["role"] == "consul" && c.Deregister != nil }

// errorf returns an error that names the pool.
func (c Config) errorf(format string, args ...any) error {
	return fmt.Errorf("gossip "+string(c.Pool)+": "+format, args...)
}

// logPrefix is how a log line names the pool, as in Consul.
func (c Config) logPrefix() string { return "(" + strings.ToUpper(string(c.Pool)) + ")" }

// portKey is the configuration key of the pool's port.
func (c Config) portKey() string { return "ports.serf_" + string(c.Pool) }

// joinFlag returns the name that a flag for joining has in this pool.
func (c Config) joinFlag(name string) string {
	if c.Pool == messages.WAN {
		return name + "-wan"
	}
	return name
}

// file returns the path of a file of the pool, with Consul's name, such as
// local.keyring or remote.snapshot.
func (c Config) file(ext string) string {
	base := "local."
	if c.Pool == messages.WAN {
		base = "remote."
	}
	return filepath.Join(c.DataDir, "serf", base+ext)
}
