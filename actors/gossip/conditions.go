package gossip

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// diagnosis is the state behind the LAN pool's conditions.
type diagnosis struct {
	reachability
	testing    bool       // a pathTested will arrive
	rejections rejections // of other agents; on a client agent, only of other clusters
	rejected   rejection  // of this agent's latest join
	reported   []statusrpc.Condition
}

// pathTested reports the result of testPaths.
type pathTested struct {
	*bridge
	result pathTest
}

// diagnose runs once per probe interval. It sends nothing while probes succeed.
func (a *gossipActor) diagnose() {
	d, lib, b, acked := &a.diagnosis, a.lib, a.bridge, ""
	if name := lib.presence.acked.Swap(nil); name != nil {
		acked = *name
	}
	if d.tick(acked) && !d.testing {
		if witnesses := d.witnesses(a.cfg.View.Load().Members, a.cfg.NodeName, rand.N[int]); len(witnesses) > 0 {
			d.testing = true
			inQuorum := hasTwoOtherVoters(a.cfg.Raft.Load().PeersWithLeader(), a.cfg.NodeID)
			if inQuorum {
				witnesses = withServers(witnesses, othersAlive(a.cfg.View.Load().Members, a.cfg.NodeName))
			}
			go func() {
				result := lib.testPaths(witnesses)
				result.inQuorum = inQuorum
				b.send(&pathTested{b, result})
			}()
		} else {
			d.reachability = reachability{}
		}
	}
	lib.quiet.Store(d.quiet > 0)
	a.collectRejections()
	a.reportConditions()
}

// noticeAck also sees the acks that memberlist discards as late. It decodes no packet while probes succeed.
func (l *library) noticeAck(packet []byte) {
	if !l.quiet.Load() {
		l.anyAck.Store(false)
	} else if firstKind(openPacket(l.keys, packet)) == ackMsg {
		l.anyAck.Store(true)
	}
}

func (l *library) testPaths(members []messages.Member) (t pathTest) {
	var all sync.WaitGroup
	began := time.Now()
	all.Go(func() { t.starved = l.transport.starved(began, l.config.ProbeTimeout) })
	udp, tcp := make([]bool, len(members)), make([]bool, len(members))
	for i, m := range members {
		all.Go(func() { udp[i] = l.ping(m.Name, m.Addr, m.Port) })
		all.Go(func() { tcp[i] = l.pingStream(m, l.isAck) })
	}
	t.echoed, _ = l.echo(members)
	all.Wait()
	t.anyAck = l.anyAck.Swap(false)
	for i, m := range members {
		if udp[i] {
			t.acked = m.Name
		}
		if tcp[i] {
			t.byTCP = append(t.byTCP, m)
		}
	}
	return t
}

// starved sleeps through a ping's timeout in short steps, and reports whether this agent may have missed the ack: the process was woken
// late, or earlier packets were waiting for memberlist. A single timer would not notice a pause that ends near the timeout.
func (t *transport) starved(began time.Time, timeout time.Duration) bool {
	const steps = 10
	backlogged := 0
	for range steps {
		time.Sleep(timeout / steps) //nolint:forbidigo // a path test runs on its own goroutines
		if t.waiting.Load() {
			backlogged++
		}
	}
	return backlogged > 1 || time.Since(began) > timeout*3/2
}

// isAck tells an ack from the error that a member with another key sends.
func (l *library) isAck(response []byte) bool {
	plain, err := decryptStream(l.keys, response)
	plain = openPacket(nil, plain)
	return err == nil && len(plain) > 0 && plain[0] == ackMsg
}

func (a *gossipActor) pathTested(msg *pathTested) {
	d, was := &a.diagnosis, a.diagnosis.cause
	d.testing = false
	if d.record(msg.result, isServer(a.lib.self)); d.cause != was && d.cause != "" {
		c := a.pathCondition()
		remedy := condition.Advice(c, a.cfg.NodeName, a.cfg.Datacenter, a.cfg.Credentials != nil)
		a.log.Error(a.cfg.logPrefix()+" "+c.Detail, zap.String("remedy", remedy), logfield.Cause(string(c.Cause)))
	}
	a.reportConditions()
}

func (a *gossipActor) pathCondition() statusrpc.Condition {
	format := "other agents respond to %s over TCP, but UDP is blocked"
	switch a.diagnosis.cause {
	case condition.GossipBlocked:
		format = "no agent responds to gossip from %s, although Raft works"
	case condition.AdvertiseAddress:
		format = "packets to the advertise address %s do not arrive, although UDP works"
	}
	return statusrpc.Condition{Cause: a.diagnosis.cause, Detail: fmt.Sprintf(format, address(a.lib.self))}
}

// reject records a rejection from one of memberlist's goroutines. If many are waiting, it drops this one.
func (l *library) reject(r rejection) {
	select {
	case l.rejections <- r:
	default:
	}
}

// rejectionExpiry assumes that other agents retry as often as this one, or at the default interval.
func (a *gossipActor) rejectionExpiry() time.Time {
	return time.Now().Add(max(a.cfg.RetryInterval, rejoinInterval) + rejectionMargin)
}

func (a *gossipActor) collectRejections() {
	for range len(a.lib.rejections) {
		if r := <-a.lib.rejections; isServer(a.lib.self) || r.cause == condition.ForeignCluster {
			a.diagnosis.rejections.add(r, a.rejectionExpiry())
		}
	}
}

func (a *gossipActor) clearRejections() {
	a.collectRejections()
	clear(a.diagnosis.rejections)
}

// forgetRejections clears the addresses of members that have joined or restarted.
func (a *gossipActor) forgetRejections(change *messages.MembersChanged) {
	if change.Change != messages.Joined && change.Change != messages.Updated {
		return
	}
	a.collectRejections()
	for _, m := range change.Members {
		delete(a.diagnosis.rejections, m.Addr)
	}
}

// recordJoin remembers why a join was rejected. A server ignores its former peers, which may be misconfigured client agents.
func (a *gossipActor) recordJoin(j *joinAttempt) {
	switch {
	case j.reached > 0 && !j.refused, isServer(a.lib.self) && (j.reason == snapshotJoin || j.reason == restartJoin):
	case errors.As(j.err, new(*keyMismatch)):
		a.diagnosis.rejected = rejection{cause: condition.GossipKeyMismatch, expires: a.rejectionExpiry()}
	case j.refused && a.lib.joinDelegate.isCopy():
		a.diagnosis.rejected = rejection{cause: condition.JoinRejected, detail: errCopy.Error(), expires: a.rejectionExpiry()}
	case j.refused:
		a.diagnosis.rejected = rejection{cause: condition.JoinRejected, detail: "its log names the conflict", expires: a.rejectionExpiry()}
	}
}

// isOutside reports whether this agent needs other servers and has joined none. Otherwise a rejected join is the other side's problem.
func (a *gossipActor) isOutside() bool {
	members := a.cfg.View.Load().Members
	return lacksServers(a.cfg.Pool, a.self(), members, a.cfg.Raft.Load().PeersWithLeader()) && !hasOwnServer(members, a.self())
}

func (a *gossipActor) reportConditions() {
	d, now := &a.diagnosis, time.Now()
	all := d.rejections.conditions(now, a.cfg.Credentials != nil)
	if now.Before(d.rejected.expires) && a.isOutside() {
		all = []statusrpc.Condition{{Cause: d.rejected.cause, Detail: d.rejected.detail}}
	} else {
		d.rejected = rejection{}
	}
	if d.cause != "" {
		all = append(all, a.pathCondition())
	}
	for i, c := range all {
		if c.Cause == condition.GossipKeyMismatch && a.cfg.Credentials != nil {
			all[i].Cause = condition.GossipKeyOutdated
		}
		if c.Cause == condition.ForeignCluster && !slices.Contains(d.reported, c) {
			remedy := condition.Advice(c, c.Peer, a.cfg.Datacenter, a.cfg.Credentials != nil)
			a.log.Warn(fmt.Sprintf("%s rejected gossip with %s: %s", a.cfg.logPrefix(), c.Peer, c.Detail), zap.String("remedy", remedy),
				logfield.Cause(string(c.Cause)), logfield.Address(c.Peer))
		}
	}
	if !slices.Equal(all, d.reported) {
		d.reported = all
		a.cfg.Conditions.Set("pool", all...)
	}
}
