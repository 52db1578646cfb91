package messages

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/messages/wire"

	"github.com/actor-consul/consul/messages/secret"
)

// Pool names a gossip pool.
type Pool string

// The two pools: the LAN pool has all agents of a datacenter, the WAN pool has the
// servers of all datacenters.
const (
	LAN Pool = "lan"
	WAN Pool = "wan"
)

// MemberStatus is the status of a member in its pool, in Serf's words.
type MemberStatus string

// The statuses of a member, as `consul members` prints them.
const (
	MemberNone    MemberStatus = "none"
	MemberAlive   MemberStatus = "alive"
	MemberLeaving MemberStatus = "leaving"
	MemberLeft    MemberStatus = "left"
	MemberFailed  MemberStatus = "failed"
)

// Code returns Serf's number for the status, as the HTTP API and the RPC of port 8400
// use it.
func (s MemberStatus) Code() int {
	switch s {
	case MemberAlive:
		return 1
	case MemberLeaving:
		return 2
	case MemberLeft:
		return 3
	case MemberFailed:
		return 4
	default:
		return 0
	}
}

// MemberStatusOf returns the status with the given number, or MemberNone if there is
// none.
func MemberStatusOf(code int) MemberStatus {
	for _, s := range []MemberStatus{MemberAlive, MemberLeaving, MemberLeft, MemberFailed} {
		if s.Code() == code {
			return s
		}
	}
	return MemberNone
}

// Member is one agent as its pool lists it.
type Member struct {
	Name   string
	Addr   netip.Addr
	Port   uint16
	Tags   map[string]string // read only
	Status MemberStatus

	// The protocol versions of memberlist and Serf.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

// Server describes a Consul server, as the tags of its gossip member announce it.
type Server struct {
	Name       string // of the node, without the datacenter
	ID         string // the node ID, which is also its ID in raft
	Datacenter string
	Addr       netip.AddrPort // of its port 8300
	Status     MemberStatus
	Bootstrap  bool
	Expect     int // bootstrap_expect; 0 when unset
	RaftVsn    int
	Version    string // such as "1.19.2"
	NonVoter   bool
	TLS        bool
	Consul     bool   // it runs HashiCorp's Consul, which lacks the methods that only this program has
	Cluster    string // see ClusterTag
	Primary    string // see PrimaryTag
}

// OwnTag is the tag that tells the servers of this program from those of Consul, which ignores it.
const OwnTag = "actors"

// VersionTag holds this project's version, on servers and client agents. The tag "build" has the compatible Consul version
// instead, followed by the revision. Agents of Consul and of releases before 0.4.0 lack the tag.
const VersionTag = "actor_consul"

// ClusterTag holds an agent's cluster ID in the LAN pool. Consul's agents, servers that have not been added to a peer set and client
// agents that have met no server lack the tag.
const ClusterTag = "cluster"

// ReturnsTag marks a server that is leaving the LAN pool, or has left it, only until its next start.
const ReturnsTag = "returns"

// PrimaryTag holds the primary datacenter, on the servers of a secondary one. Consul and releases before 0.6.0 lack the tag.
const PrimaryTag = "primary"

// Server reads the tags of a member. It returns false if the member is not a server
// or its tags are invalid: they come from the network.
func (m Member) Server() (Server, bool) {
	if m.Tags["role"] != "consul" {
		return Server{}, false
	}
	port, err := strconv.ParseUint(m.Tags["port"], 10, 16)
	if err != nil || port == 0 || !m.Addr.IsValid() {
		return Server{}, false
	}
	expect, _ := strconv.Atoi(m.Tags["expect"])
	raft, _ := strconv.Atoi(m.Tags["raft_vsn"])
	dc := m.Tags["dc"]
	build, _, _ := strings.Cut(m.Tags["build"], ":")
	has := func(tag string) bool { _, ok := m.Tags[tag]; return ok }
	return Server{
		Name:       strings.TrimSuffix(m.Name, "."+dc),
		ID:         m.Tags["id"],
		Datacenter: dc,
		Addr:       netip.AddrPortFrom(m.Addr, uint16(port)),
		Status:     m.Status,
		Bootstrap:  has("bootstrap"),
		Expect:     expect,
		RaftVsn:    raft,
		Version:    build,
		NonVoter:   has("nonvoter") || has("read_replica"),
		TLS:        has("use_tls"),
		Consul:     has("ft_fs") && !has(OwnTag),
		Cluster:    m.Tags[ClusterTag],
		Primary:    m.Tags[PrimaryTag],
	}, true
}

// ConsulVersions returns the versions of the servers that run Consul. A failed server counts, because it may return. v may be nil.
func (v *PoolView) ConsulVersions() (versions []string) {
	for _, m := range v.ServerCandidates() {
		if s, ok := m.Server(); ok && s.Consul && s.Status != MemberLeft {
			versions = append(versions, s.Version)
		}
	}
	return versions
}

// ServerCandidates returns members that include all servers, so that a request need not scan the client agents. v may be nil.
func (v *PoolView) ServerCandidates() []Member {
	switch {
	case v == nil:
		return nil
	case v.ServerMembers == nil:
		return v.Members
	default:
		return v.ServerMembers
	}
}

// PoolView is the state of a pool at one moment.
type PoolView struct {
	Pool      Pool
	Local     string   // the name of this agent in the pool
	Members   []Member // sorted by name
	Cluster   string   // the ID of this agent's cluster; "" if it is unknown, and in the WAN pool
	Encrypted bool
	Stats     map[string]string // Serf's own figures

	// ServerMembers lists the Members that have the role of a server, whatever their status. Optional.
	ServerMembers []Member

	// Rejoining is the time until which Members may lack agents that are well: this agent has started again, and asks its
	// previous peers for them, or waits for them if it had left. It is zero at the agent's first start.
	Rejoining time.Time

	// Coordinate returns the newest network coordinate of a member, or nil if none is
	// known. The caller may keep it. The field is nil in a view that was not
	// published by a gossip actor.
	Coordinate func(name string) *coordinate.Coordinate

	// EncryptKey returns the key with which this agent encrypts now, in base64; "": none. It must not be logged. The field is
	// nil in a view that was not published by a gossip actor.
	EncryptKey func() string

	// Ping reports whether a member responds to a UDP probe, whatever its status. An agent that is known to belong to another cluster
	// does not count. It blocks for up to probe_timeout. The field is nil in a view that was not published by a gossip actor.
	Ping func(Member) bool

	// Listens reports whether a member's address accepts a TCP connection, which its kernel does even for an agent that gets no CPU
	// time. It blocks and is nil like Ping.
	Listens func(Member) bool

	// PingAll reports at which addresses any agent with this pool's key responds to one of several UDP pings. ReadPool returns the members
	// that the agent at an address lists, without announcing this one. Both block, and are nil like Ping.
	PingAll  func([]netip.AddrPort) []bool
	ReadPool func(netip.AddrPort) ([]Member, error)
}

// Member returns the member of that name.
func (v *PoolView) Member(name string) (Member, bool) {
	i, found := slices.BinarySearchFunc(v.Members, name, func(m Member, name string) int { return strings.Compare(m.Name, name) })
	if !found {
		return Member{}, false
	}
	return v.Members[i], true
}

// Foreign reports whether a server is known to belong to a different cluster than this agent.
func (v *PoolView) Foreign(s Server) bool {
	return v.Cluster != "" && s.Cluster != "" && s.Cluster != v.Cluster
}

// pingTimeout is one gossip interval, in which the news of a real failure also reaches the other servers.
const pingTimeout = 200 * time.Millisecond

// Reach returns which of the named members respond to a ping, whatever their status. It omits this agent, and blocks for up to 200 ms.
// v may be nil.
func (v *PoolView) Reach(names []string) []string {
	if v == nil || v.Ping == nil {
		return nil
	}
	return v.passing(names, v.Ping)
}

// Listening is like Reach, for the members that accept a connection.
func (v *PoolView) Listening(names []string) []string {
	if v == nil || v.Listens == nil {
		return nil
	}
	return v.passing(names, v.Listens)
}

// Running is like Reach, for the members whose agent lists itself as alive, which it does not during its leave. It sends no ping,
// because that would exchange gossip with whichever agent has the address now.
func (v *PoolView) Running(names []string) []string {
	if v == nil || v.ReadPool == nil {
		return nil
	}
	return v.passing(names, func(m Member) bool {
		pool, _ := v.ReadPool(netip.AddrPortFrom(m.Addr, m.Port)) // a leaving agent rejects the connection
		isServer, cluster := m.Tags["role"] == "consul", m.Tags[ClusterTag]
		return slices.ContainsFunc(pool, func(own Member) bool {
			wiped := isServer && cluster != "" && own.Tags[ClusterTag] != cluster // a configured node ID outlasts the data
			return own.Name == m.Name && own.Tags["id"] == m.Tags["id"] && own.Status == MemberAlive && !wiped
		})
	})
}

func (v *PoolView) passing(names []string, test func(Member) bool) (reached []string) {
	responses, pending := make(chan string, len(names)), 0
	for _, name := range names {
		m, known := v.Member(name)
		if !known || name == v.Local {
			continue
		}
		pending++
		go func() {
			if test(m) {
				responses <- name
			}
		}()
	}
	expired := time.After(pingTimeout)
	for range pending {
		select {
		case name := <-responses:
			reached = append(reached, name)
		case <-expired:
			return reached
		}
	}
	return reached
}

// AliveAmong returns which of the named members are alive. v may be nil.
func (v *PoolView) AliveAmong(names []string) *wire.AliveMembers {
	view := &wire.AliveMembers{Isolated: true}
	if v == nil {
		return view
	}
	sorted := slices.Sorted(slices.Values(names))
	for _, m := range v.Members {
		if m.Status != MemberAlive {
			continue
		}
		view.Isolated = view.Isolated && m.Name == v.Local
		if _, named := slices.BinarySearch(sorted, m.Name); named {
			view.Names = append(view.Names, m.Name)
		}
	}
	return view
}

// MembershipChange is the kind of a change in a pool.
type MembershipChange string

// The kinds of changes.
const (
	Joined  MembershipChange = "join"
	Left    MembershipChange = "leave"
	Failed  MembershipChange = "failed"
	Updated MembershipChange = "update"
	Reaped  MembershipChange = "reap"
)

// MembersChanged reports a change in a pool. The new PoolView is published first.
//
// From:  gossip
// Reply: none
type MembersChanged struct {
	ToAutopilot
	ToInherit
	ToLeader
	ToRaft
	ToRouter
	ToStatus

	Pool    Pool
	Change  MembershipChange
	Members []Member
}

// ConnectionLost reports that a connection to port 8300 of a server was closed, and
// not by this agent. Either the server is down, or it or a device on the path has
// closed the connection.
//
// From:  the connections to servers
// Reply: none
type ConnectionLost struct {
	ToGossip
	Address string // host:port, as it was dialled
}

// ForeignServerFound reports that the server at an address belongs to a different cluster than this agent.
//
// From:  the connections to servers
// Reply: none
type ForeignServerFound struct {
	ToGossip
	Address string // host:port, as it was dialled
	Cluster string // the ID that the server reported
}

// NameRequested reports that an agent with a valid join token is waiting for a member's name.
//
// From:  issuer
// Reply: none
type NameRequested struct {
	ToGossip
	Node string
}

// GossipConnAccepted hands over a connection that a server of another datacenter has opened through mesh gateways.
//
// From:  serverrpc
// Reply: none
type GossipConnAccepted struct {
	ToGossip
	Conn     net.Conn
	Protocol string // GossipPackets or GossipStream
}

// Refuse closes the connection, since no actor has taken it.
func (g *GossipConnAccepted) Refuse(error) { _ = g.Conn.Close() }

// JoinPool asks a pool to contact agents that it may not know yet.
//
// From:  http, rpc, raft, router, federation, supervisor
// Reply: int, the number of agents reached; an error if it is 0
type JoinPool struct {
	ToGossip
	Asked[int]
	Addresses []string // host, host:port, or name/host:port
	Replay    bool     // also receive user events from before the join
	Automatic bool     // no operator asked for the join, so it never moves a client agent to another cluster
}

// ForceLeave asks a pool to change the status of a failed member to left.
//
// From:  http, rpc, issuer
// Reply: Unit
type ForceLeave struct {
	ToGossip
	Asked[Unit]
	Node  string
	Prune bool // and remove the member from the pool at once

	Token secret.Text // the requester's; deregisters the node if the agent's own token cannot

	NodeID string // set if the sender knows a node that the pool does not list
}

// ForceLeaves returns the requests for the LAN pool and for the WAN pool. Node is empty if a pool needs none. The views may be nil.
//
// The WAN pool detects failures more slowly, so after a restart it can list a dead server that the LAN pool never learns of.
func ForceLeaves(node, datacenter string, lan, wan *PoolView) (inLAN, inWAN *ForceLeave) {
	inLAN, inWAN = new(ForceLeave), new(ForceLeave)
	inLAN.Node, inWAN.Node = ForceLeaveNames(node, datacenter, lan, wan)
	if inLAN.Node != "" || inWAN.Node == "" {
		return inLAN, inWAN
	}
	member, _ := wan.Member(inWAN.Node)
	if server, _ := member.Server(); server.Datacenter == datacenter && server.ID != "" {
		inLAN.Node, inLAN.NodeID = server.Name, server.ID
	}
	return inLAN, inWAN
}

// ForceLeaveNames returns the names to use in a ForceLeave for the LAN pool and for
// the WAN pool, where a server is called node.datacenter. An empty name means that
// the pool does not list the node. The views may be nil.
func ForceLeaveNames(node, datacenter string, lan, wan *PoolView) (inLAN, inWAN string) {
	if wan != nil {
		for _, name := range []string{node, node + "." + datacenter} {
			if _, ok := wan.Member(name); ok {
				inWAN = name
				break
			}
		}
	}
	if inWAN == "" || lan == nil {
		return node, inWAN
	}
	for _, name := range []string{node, strings.TrimSuffix(node, "."+datacenter)} {
		if _, ok := lan.Member(name); ok {
			return name, inWAN
		}
	}
	return "", inWAN
}

// KeyringVerb is an operation on the encryption keys of a pool.
type KeyringVerb string

// The operations on keys.
const (
	ListKeys   KeyringVerb = "list"
	InstallKey KeyringVerb = "install"
	UseKey     KeyringVerb = "use"
	RemoveKey  KeyringVerb = "remove"
)

// ChangeKeyring asks all members of a pool to list or to change their encryption
// keys.
//
// From:  dispatch (for http, rpc, serverrpc)
// Reply: KeyringChanged
type ChangeKeyring struct {
	ToGossip
	Asked[KeyringChanged]
	Verb        KeyringVerb
	Key         secret.Text // base64; empty with ListKeys
	RelayFactor uint8
}

// KeyringChanged sums up the answers of the members.
type KeyringChanged struct {
	Pool        Pool
	NumNodes    int
	NumResp     int
	NumErr      int
	Messages    map[string]string // by member: its error
	Keys        map[string]int    // by key: the number of members that have it
	PrimaryKeys map[string]int    // by key: the number of members that encrypt with it
}

// SyncGossipKeys makes a pool reload the keys that the servers manage. After a reply without an error, the pool uses exactly
// those keys.
//
// From:  the actor that fetches the agent's credentials
// Reply: Unit
type SyncGossipKeys struct {
	ToGossip
	Asked[Unit]
}

// SetTags changes tags of this agent in the pool.
//
// From:  peering, raft
// Reply: none
type SetTags struct {
	ToGossip
	Set    map[string]string
	Delete []string
}

// FireUserEvent asks the pool to spread a user event.
//
// From:  dispatch, event
// Reply: Unit
type FireUserEvent struct {
	ToGossip
	Asked[Unit]
	Name     string
	Payload  []byte
	Coalesce bool
}

// RetryJoin says which agents to join.
type RetryJoin struct {
	Addresses []string
	Sources   []AgentSource // each is asked for further addresses before each attempt
}

// Equal reports whether both have the same addresses, and the same sources by name.
func (r RetryJoin) Equal(other RetryJoin) bool {
	return slices.Equal(r.Addresses, other.Addresses) &&
		slices.EqualFunc(r.Sources, other.Sources, func(a, b AgentSource) bool { return a.Name == b.Name })
}

// AgentSource finds the addresses of agents to join, such as a cloud provider.
type AgentSource struct {
	Name string // for logs, without secrets
	Find func(context.Context) ([]string, error)
}

// PoolConfig has the settings of a gossip pool. For the WAN pool, the tag `wan` has the name of the key.
type PoolConfig struct {
	// Bind is the address to listen on, for TCP and UDP. With port 0 the system chooses a port, which stays the same after
	// restarts of the actor. The zero value means that the agent is not in the pool.
	Bind netip.AddrPort
	// AlsoLoopback adds 127.0.0.1 with the same port. Bind must then be a different, specific address.
	AlsoLoopback bool
	// AlsoBind adds more addresses in the same way. Addresses that the host does not have are skipped.
	AlsoBind []netip.Addr

	// Advertise is the address at which other members reach this agent. The default is the address it listens on, or its
	// private address if it listens on all interfaces. Port 0 is the port it listens on.
	Advertise netip.AddrPort

	// Join has addresses to join before the agent has started; with retries if none is reached.
	Join          []string      `config:"start_join" wan:"start_join_wan" secret:"text"`
	RetryInterval time.Duration `config:"retry_interval" wan:"retry_interval_wan"` // default 30 s
	RetryMax      int           `config:"retry_max" wan:"retry_max_wan"`           // attempts; 0 is no limit

	// ReconnectTimeout is how long Serf tries to reconnect to failed members, by default 72 h. AdvertiseReconnectTimeout is
	// how long the others try to reconnect to this agent; 0: each uses its own time.
	ReconnectTimeout          time.Duration `config:"reconnect_timeout" wan:"reconnect_timeout_wan"`
	AdvertiseReconnectTimeout time.Duration `config:"advertise_reconnect_timeout"`

	// AllowedCIDRs are the networks that members may be in, by default all. Networks has the same, parsed.
	AllowedCIDRs []string `config:"serf_lan_allowed_cidrs" wan:"serf_wan_allowed_cidrs"`
	Networks     []netip.Prefix

	Gossip GossipConfig `config:"gossip_lan" wan:"gossip_wan"`
}

// GossipConfig holds the timing of a pool. For a zero field the default of the pool
// applies.
type GossipConfig struct {
	GossipInterval time.Duration `config:"gossip_interval"`
	GossipNodes    int           `config:"gossip_nodes"`
	ProbeInterval  time.Duration `config:"probe_interval"`
	ProbeTimeout   time.Duration `config:"probe_timeout"`
	RetransmitMult int           `config:"retransmit_mult"`
	SuspicionMult  int           `config:"suspicion_mult"`
}
