package gossip

import (
	"encoding/base64"
	"net/netip"
	"strconv"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/messages"
)

// refresh publishes the members as Serf has them now, and then notifies the subscribers
// of events, and of changes for which there was no event.
func (a *gossipActor) refresh(ctx actor.Context, events []any) {
	if a.lib == nil {
		return
	}
	members := a.beforeRestart.merge(membersOf(a.lib.serf.Members()))
	a.snapshotPeers.removeKnown(members)
	a.finishReturn(members)
	a.checkLeaving(members)
	members, prune := a.forcedLeaves.apply(members)
	if len(prune) > 0 {
		a.bridge.prune(a.lib.serf, prune)
	}
	sortByName(members)
	a.chooseCluster(members)
	known := newHolders(a.self(), members)
	a.lib.joinDelegate.holders.Store(known)
	former := a.cfg.View.Load()
	switched := former != nil && former.Cluster != clusterOf(known.self) && !isServer(known.self)
	a.cfg.View.Publish(a.view(members))

	var changes []*messages.MembersChanged
	for _, event := range events {
		switch event := event.(type) {
		case *messages.MembersChanged:
			if event.Members = a.shared.announced.apply(event.Change, event.Members); len(event.Members) > 0 {
				changes = append(changes, event)
			}
		case *messages.UserEventReceived:
			a.cfg.Events.Tell(event)
		}
	}
	changes = mergeChanges(append(changes, a.shared.announced.diff(members)...))
	if switched && len(changes) == 0 && len(known.servers) > 0 { // other servers are usable now
		changes = append(changes, &messages.MembersChanged{Change: messages.Updated, Members: known.servers})
	}
	for _, change := range changes {
		a.forgetRejections(change)
		change.Pool = a.cfg.Pool
		a.cfg.Subscribers.Tell(change)
	}
	a.checkRegistrable(members)
	a.advanceJoin(ctx, viewPublished)
}

func (a *gossipActor) view(members []messages.Member) *messages.PoolView {
	lib, s, keys := a.lib, a.lib.serf, a.lib.keys
	stats := s.Stats()
	stats["encrypted"] = strconv.FormatBool(keys != nil) // Serf does not see managed keys
	var servers []messages.Member
	for _, m := range members {
		if isServer(m) {
			servers = append(servers, m)
		}
	}
	return &messages.PoolView{
		Pool:       a.cfg.Pool,
		Local:      a.cfg.NodeName,
		Cluster:    clusterOf(a.self()),
		Members:    members,
		Rejoining:  a.rejoining,
		Encrypted:  keys != nil,
		Stats:      stats,
		Coordinate: func(name string) *coordinate.Coordinate { return coordinateOf(s, a.cfg.NodeName, name) },
		Ping:       lib.pingOwn,
		Listens:    func(m messages.Member) bool { return lib.dial(m) == nil },
		PingAll:    lib.pingAll,
		ReadPool:   func(at netip.AddrPort) ([]messages.Member, error) { return lib.readPool(at.String()) },
		EncryptKey: func() string {
			if keys == nil {
				return ""
			}
			return base64.StdEncoding.EncodeToString(keys.GetPrimaryKey())
		},
		ServerMembers: servers,
	}
}

// coordinateOf returns the newest coordinate that Serf has of a member, or nil. Any
// goroutine may call it.
func coordinateOf(s *serf.Serf, self, name string) *coordinate.Coordinate {
	if name == self {
		if c, err := s.GetCoordinate(); err == nil {
			return c // a copy
		}
		return nil
	}
	if c, ok := s.GetCachedCoordinate(name); ok {
		return c.Clone()
	}
	return nil
}
