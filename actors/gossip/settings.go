package gossip

import (
	"cmp"
	"log"
	"net"
	"time"

	"github.com/hashicorp/go-metrics"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

const (
	// deadNodeReclaim is how long after its failure the name of a member can be taken
	// over at another address, by a node with another ID. See also
	// state_address_change.go.
	deadNodeReclaim = 30 * time.Second

	// reconnectTag is the tag in which a member sets its own ReconnectTimeout. It is
	// Consul's advertise_reconnect_timeout.
	reconnectTag = "rc_tm"
)

// serfConfig returns Serf's default configuration with this agent's settings.
func serfConfig(cfg Config, tags map[string]string, logger *log.Logger, events chan<- serf.Event) *serf.Config {
	c := serf.DefaultConfig()
	c.NodeName = cfg.NodeName
	c.MetricLabels = metricLabels(cfg)
	c.Tags = tags
	c.EventCh = events
	c.Logger = logger
	c.LogOutput = nil
	c.ReconnectTimeout = cfg.ReconnectTimeout
	c.ReconnectTimeoutOverride = reconnectByTag{}
	c.RejoinAfterLeave = cfg.RejoinAfterLeave

	// No coalescing, as in Serf's defaults: the actor gets each event at once. The
	// bridge collects the events that arrive while the actor is busy.
	c.CoalescePeriod, c.UserCoalescePeriod = 0, 0

	// The bridge waits after the leave message, and only if there are other members.
	c.LeavePropagateDelay = 0

	// With name conflict resolution, a member that loses the vote on its name shuts
	// itself down. An agent must not do that without its operator. joinDelegate refuses
	// most such members.
	c.EnableNameConflictResolution = false

	// Serf limits the queue of broadcasts by the size of the pool, as in Consul.
	c.MinQueueDepth = 4096
	c.QueueDepthWarning = 1000000

	c.UserEventSizeLimit = userEventLimit
	if cfg.DataDir != "" {
		c.SnapshotPath = cfg.file("snapshot")
	}
	return c
}

// metricLabels returns the label of the pool's metrics.
func metricLabels(cfg Config) []metrics.Label {
	return []metrics.Label{{Name: "network", Value: string(cfg.Pool)}}
}

// memberlistConfig returns the profile's configuration with this agent's settings. Serf
// sets the name, the protocol versions and the other delegates.
func memberlistConfig(cfg Config, keys *memberlist.Keyring, d *joinDelegate, logger *log.Logger) *memberlist.Config {
	var c *memberlist.Config
	switch cfg.Profile {
	case ProfileWAN:
		c = memberlist.DefaultWANConfig()
		c.GossipNodes = memberlist.DefaultLANConfig().GossipNodes // Consul has one default for both pools
	case ProfileLocal:
		c = memberlist.DefaultLocalConfig()
	default:
		c = memberlist.DefaultLANConfig()
	}
	c.GossipInterval = cmp.Or(cfg.Gossip.GossipInterval, c.GossipInterval)
	c.ProbeInterval = cmp.Or(cfg.Gossip.ProbeInterval, c.ProbeInterval)
	c.ProbeTimeout = cmp.Or(cfg.Gossip.ProbeTimeout, c.ProbeTimeout)
	c.GossipNodes = cmp.Or(cfg.Gossip.GossipNodes, c.GossipNodes)
	c.RetransmitMult = cmp.Or(cfg.Gossip.RetransmitMult, c.RetransmitMult)
	c.SuspicionMult = cmp.Or(cfg.Gossip.SuspicionMult, c.SuspicionMult)

	c.Merge = d
	c.Alive = d
	c.Keyring = keys
	c.GossipVerifyIncoming = cfg.EncryptVerifyIncoming
	c.GossipVerifyOutgoing = cfg.EncryptVerifyOutgoing
	c.DeadNodeReclaimTime = deadNodeReclaim
	if cfg.Credentials != nil { // the servers decide when a name is free
		c.DeadNodeReclaimTime = time.Nanosecond // 0 means never
	}
	c.Logger = logger
	c.LogOutput = nil
	for _, p := range cfg.Networks {
		c.CIDRsAllowed = append(c.CIDRsAllowed, net.IPNet{
			IP:   p.Addr().AsSlice(),
			Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen()),
		})
	}
	return c
}

// reconnectByTag lets a member set how long others try to reconnect to it after a
// failure.
type reconnectByTag struct{}

// ReconnectTimeout returns the timeout from the member's tag, or else the pool's.
func (reconnectByTag) ReconnectTimeout(m *serf.Member, pool time.Duration) time.Duration {
	if own, err := time.ParseDuration(m.Tags[reconnectTag]); err == nil && own > 0 {
		return own
	}
	return pool
}
