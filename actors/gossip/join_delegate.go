package gossip

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
)

// adoptionTime is how long the actor may take to publish the servers that the delegate has admitted.
const adoptionTime = 5 * time.Second

// adoption holds the servers of recently admitted clusters.
type adoption struct {
	servers []messages.Member
	expires time.Time
}

// extend returns the known servers, and the recently admitted ones that memberlist or the actor has not added yet. a may be nil.
func (a *adoption) extend(known []messages.Member) []messages.Member {
	if a == nil || !time.Now().Before(a.expires) {
		return known
	}
	return slices.Concat(known, slices.DeleteFunc(slices.Clone(a.servers), func(s messages.Member) bool {
		return slices.ContainsFunc(known, func(k messages.Member) bool { return k.Name == s.Name })
	}))
}

// dispute holds this pool's live servers, and the live members of a rejected pool.
type dispute struct{ ours, theirs []messages.Member }

// joinDelegate answers memberlist's question whether a node may join the pool.
// Memberlist calls it on its own goroutines and under its lock, so it only reads what
// the actor has published. Memberlist does not send a rejection to the other side. Both
// sides run the same check, and Join returns the joining side's own error. If only the
// receiver rejects a join, it logs the reason, and Join succeeds.
//
// This is memberlist's merge delegate, because Serf's own merge delegate does not learn
// whether a node is alive or has failed.
type joinDelegate struct {
	joinRules
	holders atomic.Pointer[holders]
	joining atomic.Int32 // attempts of this agent to join that are running

	refusals atomic.Int64 // pools that this agent cannot be in, and members that cannot be in its pool

	adopted  atomic.Pointer[adoption]
	disputed atomic.Pointer[dispute]           // the last rejection of another cluster
	moved    atomic.Pointer[messages.Member]   // a live member that was announced with another cluster's ID
	rival    atomic.Pointer[string]            // the name of the last server that was rejected
	listed   atomic.Pointer[[]messages.Member] // the servers at the addresses of a running attempt that may move this agent
	reject   func(rejection)                   // reports a server of another cluster

	allSilent func([]messages.Member) bool // blocks

	isOtherProcess      func(messages.Member) bool // may block
	suspected, original atomic.Bool                // see checkOriginal
	proofs              atomic.Int32               // responses from the original
}

var (
	_ memberlist.MergeDelegate = (*joinDelegate)(nil)
	_ memberlist.AliveDelegate = (*joinDelegate)(nil)
)

func newJoinDelegate(cfg Config, self messages.Member, reject func(rejection)) *joinDelegate {
	d := &joinDelegate{joinRules: joinRules{pool: cfg.Pool, datacenter: cfg.Datacenter}, reject: reject}
	d.holders.Store(newHolders(self, nil))
	return d
}

// NotifyMerge implements memberlist.MergeDelegate. Memberlist calls it when this agent
// joins other members, or they join it.
func (d *joinDelegate) NotifyMerge(peers []*memberlist.Node) error {
	err := d.checkOriginal(peers)
	if err == nil {
		err = d.admit(d.checkCutover(peers), peers...)
	}
	if err != nil && !isForeign(err) {
		d.refusals.Add(1)
	}
	return err
}

// checkCutover keeps two pools apart whose servers share names, unless one pool's servers have stopped. Gossip may not have noticed
// that yet. It blocks.
func (d *joinDelegate) checkCutover(peers []*memberlist.Node) error {
	known, shared := d.holders.Load(), map[string]bool{}
	var ours, theirs []messages.Member
	for _, n := range peers {
		holder := known.names[n.Name]
		if !isServer(holder) || shared[n.Name] {
			continue
		}
		m, err := nodeMember(n)
		if err == nil && m.Status == messages.MemberAlive && (addressClaim{known: holder, claimed: m}).isCutover() {
			ours, theirs, shared[n.Name] = append(ours, holder), append(theirs, m), true
		}
	}
	if len(shared) == 0 {
		return nil
	}
	stopped := d.allSilent(theirs) || !shared[known.self.Name] && d.allSilent(ours)
	if stopped {
		return nil
	}
	return fmt.Errorf("node name %q is held by %s and claimed by %s, and both sets of servers are running; in a cutover, stop all old servers before the join",
		ours[0].Name, describe(ours[0]), describe(theirs[0]))
}

// copyProofs is how often the original must respond before an agent stays outside until it restarts. Otherwise it would take the
// original's place as soon as that restarts.
const copyProofs = 3

var errCopy = errors.New("this agent's data directory is a copy of a running agent's, or the reverse")

// checkOriginal keeps an agent with a copied data directory out of the pool. A node that has moved also finds itself at a different
// address, but nothing responds there. Memberlist does not hold its lock during a merge check.
func (d *joinDelegate) checkOriginal(peers []*memberlist.Node) error {
	const remedy = "start the copy with its own name and an empty data directory, and restart this agent"
	if d.original.Load() {
		return nil
	}
	if d.proofs.Load() >= copyProofs {
		return fmt.Errorf("%w; %s", errCopy, remedy)
	}
	self := d.holders.Load().self
	if i := slices.IndexFunc(peers, func(n *memberlist.Node) bool { return n.Name == self.Name }); i >= 0 {
		m, err := nodeMember(peers[i])
		if err == nil && m.Status == messages.MemberAlive && (addressClaim{known: m, claimed: self}).isMove() {
			d.suspected.Store(true)
			if d.isOtherProcess(m) {
				d.proofs.Add(1)
				return fmt.Errorf("%w: %s is running with the same name and node ID; %s", errCopy, describe(m), remedy)
			}
		}
	}
	d.original.Store(true)
	return nil
}

// isCopy reports whether this agent is outside because its original has responded.
func (d *joinDelegate) isCopy() bool { return d.proofs.Load() > 0 && !d.original.Load() }

// errUnchecked postpones gossip until checkOriginal has passed. A member's ping carries gossip, and can overtake its response to a join.
var errUnchecked = errors.New("this agent has not joined yet")

// NotifyAlive implements memberlist.AliveDelegate. Memberlist calls it for each message
// that says a node is alive.
func (d *joinDelegate) NotifyAlive(n *memberlist.Node) error {
	if !d.original.Load() && (d.suspected.Load() || d.joining.Load() > 0) && n.Name != d.holders.Load().self.Name {
		return errUnchecked
	}
	m, err := nodeMember(n)
	if err != nil {
		return err
	}
	known := d.holders.Load()
	holder, live := known.names[m.Name]
	replaces := live && sameAddress(holder, m)
	if !known.excludes(m, d.adopted.Load().extend(known.own())) && !known.isUnexpected(m, d.listed.Load()) {
		err := d.admit(nil, n)
		if replaces && !isServer(holder) && isForeign(err) { // a client agent's machine is now another cluster's server
			d.moved.Store(new(holder))
		}
		return err
	}
	if isServer(m) {
		d.rival.Store(new(m.Name))
	}
	if replaces {
		d.moved.Store(new(holder))
	}
	return errExcluded
}

// errExcluded is not reported, because such announcements are normal while client agents move to rebuilt servers.
var errExcluded = errors.New("it does not belong to this agent's cluster")

// admit checks the live nodes; memberlist will not make the others members. It records a new cluster before it returns, so that
// of two concurrent joins only one can bring in its servers. conflict is one that the caller has found, or nil.
func (d *joinDelegate) admit(conflict error, nodes ...*memberlist.Node) error {
	var theirs []messages.Member
	now, known := time.Now(), d.holders.Load()
	for _, n := range nodes {
		m, err := nodeMember(n)
		if err != nil {
			return err
		}
		if m.Status != messages.MemberAlive {
			continue
		}
		if conflict == nil {
			conflict = d.check(m, known, d.joining.Load() > 0)
		}
		if m.Tags["dc"] == d.datacenter && (isServer(m) || m.Name != known.self.Name) { // this agent may have moved since
			theirs = append(theirs, m)
		}
	}
	servers := liveServers(theirs)
	if len(known.servers) == 0 { // a new client agent must not link two pools in an outage
		servers = representatives(theirs)
	}
	for len(theirs) > 0 {
		last := d.adopted.Load()
		ours := last.extend(d.holders.Load().own())
		if foreign, err := checkCluster(ours, theirs); err != nil {
			d.disputed.Store(&dispute{liveServers(ours), theirs})
			if isServer(foreign) {
				d.rival.Store(new(foreign.Name))
				d.reject(rejection{from: foreign.Addr, cause: condition.ForeignCluster, detail: err.Error()})
			}
			return err // rather than a conflict, because two clusters may use the same node names
		}
		if conflict != nil || len(clustersOf(slices.Concat(ours, servers))) == len(clustersOf(ours)) {
			break
		}
		swapped := d.adopted.CompareAndSwap(last, &adoption{last.extend(servers), now.Add(adoptionTime)})
		if swapped {
			break
		}
	}
	return conflict
}
