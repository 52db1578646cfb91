package gossip

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// A client agent without servers may move to the cluster at a join address, but only if no address leads to its own. It therefore reads
// the pools before it joins.

const (
	// poolReadTimeout limits how long a silent address delays a join that does not lead to the preferred cluster.
	poolReadTimeout = connectTimeout
	// maxPoolReads limits the concurrent reads, because a cloud tag can match every agent.
	maxPoolReads = 16
)

// errOtherCluster ends an attempt so that the actor can adopt joinAttempt.other, and repeat it.
var errOtherCluster = errors.New("the addresses lead only to another cluster")

// joinPreferring joins the attempt's addresses, starting with one that leads to its cluster. It blocks.
func (b *bridge) joinPreferring(lib *library, j *joinAttempt) (reached int, err error) {
	ignoreOld, first := j.req == nil || !j.req.Replay, ""
	if j.mayMove() && j.other == "" && !hasOwnServer(membersOf(lib.serf.Members()), j.self) {
		var listed []messages.Member
		first, listed, err = b.findCluster(lib, j)
		lib.joinDelegate.listed.Store(&listed)
		defer lib.joinDelegate.listed.CompareAndSwap(&listed, nil)
	}
	switch {
	case err != nil:
		return 0, err
	case j.other != "":
		return 0, errOtherCluster
	case first != "":
		if reached, err = lib.serf.Join([]string{first}, ignoreOld); reached == 0 {
			return 0, err
		}
	}
	return lib.serf.Join(j.addrs, ignoreOld)
}

// poolAt is the result of reading the pool at an address.
type poolAt struct {
	index   int // in the attempt's addresses, which its known peers follow
	addr    string
	servers []messages.Member // the live ones
}

// findCluster returns the first address that reports a live server of the agent's cluster. If none does, it sets j.other to the cluster at
// the earliest join address that has one. listed has the servers that the agent may accept. It fails only if the actor stops; the join
// reports the addresses' errors.
func (b *bridge) findCluster(lib *library, j *joinAttempt) (first string, listed []messages.Member, err error) {
	ctx, cancel := b.untilStop()
	defer cancel()
	earliest, other := len(j.addrs), ""
	for pool := range lib.readPools(ctx, slices.Concat(j.addrs, j.peers)) {
		if slices.Contains(clustersOf(pool.servers), clusterOf(j.self)) {
			return pool.addr, pool.servers, ctx.Err()
		}
		if pool.index < len(j.addrs) {
			listed = append(listed, pool.servers...)
		}
		if id := largestCluster(pool.servers); clusterPattern().MatchString(id) && pool.index < earliest && lib.sharesDatacenter(pool.servers) {
			earliest, other = pool.index, id
		}
	}
	j.other = other
	return "", listed, ctx.Err()
}

func (l *library) sharesDatacenter(servers []messages.Member) bool {
	return !slices.ContainsFunc(servers, func(m messages.Member) bool { return l.joinDelegate.checkRole(m) != nil })
}

// readPools resolves the addresses, and reads the pools there concurrently.
func (l *library) readPools(ctx context.Context, addrs []string) <-chan poolAt {
	pools, slots := make(chan poolAt), make(chan struct{}, maxPoolReads)
	read := func(index int, addr string) {
		slots <- struct{}{}
		defer func() { <-slots }()
		if ctx.Err() != nil {
			return
		}
		members, _ := l.readPool(addr)
		select {
		case pools <- poolAt{index, addr, liveServers(members)}:
		case <-ctx.Done():
		}
	}
	var all sync.WaitGroup
	for i, addr := range addrs {
		all.Go(func() {
			lookup, release := context.WithTimeout(ctx, findTimeout)
			defer release()
			resolved, _ := resolve(lookup, addr, l.port)
			for _, at := range resolved {
				all.Go(func() { read(i, at) })
			}
		})
	}
	go func() {
		all.Wait()
		close(pools)
	}()
	return pools
}

var errUnencrypted = errors.New("the response is not encrypted")

// readPool returns the members that the agent at a resolved address knows. Its push/pull sync is empty, so that agent learns nothing.
func (l *library) readPool(addr string) (members []messages.Member, err error) {
	request, err := encryptStream(l.outgoingKeys(), encode(pushPullMsg, &syncHeader{}))
	if err != nil {
		return nil, err
	}
	_, hostPort := cutNodeName(addr)
	conn, err := l.transport.DialTimeout(hostPort, poolReadTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(poolReadTimeout)) //nolint:errcheck // a TCP connection has deadlines
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	response, err := io.ReadAll(conn) // the stream limiter bounds it
	if err != nil {
		return nil, err
	}
	if len(response) > 0 && response[0] != encryptMsg && !l.transport.limiter.plaintext {
		return nil, errUnencrypted
	}
	nodes, err := parseSync(l.keys, response)
	for _, n := range nodes {
		if m, err := nodeMember(&memberlist.Node{Name: n.Name, Addr: n.Addr, Port: n.Port, Meta: n.Meta, State: n.State}); err == nil {
			members = append(members, m)
		}
	}
	return members, err
}
