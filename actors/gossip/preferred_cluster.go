package gossip

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// A client agent without servers is admitted by the first cluster that it joins. Rejecting the response would be too late: that pool
// would already gossip with the agent, and the two clusters' members would mix. The agent therefore reads the pools before it joins.

const (
	// poolReadTimeout limits how long a silent address delays a join that does not lead to the preferred cluster.
	poolReadTimeout = connectTimeout
	// maxPoolReads limits the concurrent reads, because a cloud tag can match every agent.
	maxPoolReads = 16
)

// joinPreferring joins addrs, starting with one that leads to the cluster, which may be empty. It blocks.
func (b *bridge) joinPreferring(lib *library, cluster string, addrs []string, replay bool) (reached int, err error) {
	first := ""
	if cluster != "" && !hasOtherServer(membersOf(lib.serf.Members()), lib.self.Name) {
		first, err = b.findCluster(lib, cluster, addrs)
	}
	if err != nil {
		return 0, err
	}
	if first != "" {
		reached, err = lib.serf.Join([]string{first}, !replay)
		if reached == 0 {
			return 0, err // the cluster is alive, so the agent must not move
		}
	}
	return lib.serf.Join(addrs, !replay)
}

// findCluster returns the first address that reports a live server of the cluster. It returns "" if none does, or if there is no
// choice. It fails only if the actor stops; the join reports the addresses' errors.
func (b *bridge) findCluster(lib *library, cluster string, addrs []string) (string, error) {
	ctx, cancel := b.untilStop()
	defer cancel()
	found, slots := make(chan string), make(chan struct{}, maxPoolReads)
	check := func(addr string) {
		slots <- struct{}{}
		defer func() { <-slots }()
		if ctx.Err() != nil {
			return
		}
		nodes, _ := lib.readPool(addr)
		if hasLiveServer(nodes, cluster) {
			select {
			case found <- addr:
			case <-ctx.Done():
			}
		}
	}
	var all sync.WaitGroup
	for _, addr := range addrs {
		all.Go(func() {
			lookup, release := context.WithTimeout(ctx, findTimeout)
			defer release()
			resolved, _ := resolve(lookup, addr, lib.port)
			if len(addrs) == 1 && len(resolved) == 1 {
				return
			}
			for _, at := range resolved {
				all.Go(func() { check(at) })
			}
		})
	}
	go func() {
		all.Wait()
		close(found)
	}()
	first := <-found
	return first, ctx.Err()
}

func hasLiveServer(nodes []nodeState, cluster string) bool {
	return slices.ContainsFunc(nodes, func(n nodeState) bool {
		m, err := nodeMember(&memberlist.Node{Name: n.Name, Addr: n.Addr, Meta: n.Meta})
		return err == nil && n.State == memberlist.StateAlive && isServer(m) && clusterOf(m) == cluster
	})
}

var errUnencrypted = errors.New("the response is not encrypted")

// readPool returns the members that the agent at a resolved address knows. Its push/pull sync is empty, so that agent learns nothing.
func (l *library) readPool(addr string) ([]nodeState, error) {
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
	return parseSync(l.keys, response)
}
