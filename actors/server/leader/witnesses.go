package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/backoff"
	"github.com/actor-consul/consul/messages/wire"
)

// Marking a node as failed removes its services from DNS and destroys its sessions, and gossip can be wrong in two ways. An agent that
// was cut off declares healthy members dead when it returns, so the leader pings the member. A leader that is cut off sees every
// member fail, so it also asks the other voters over RPC.

const (
	// pingTimeout is one gossip interval, in which the news of a real failure also reaches the other voters.
	pingTimeout = 200 * time.Millisecond
	// witnessTimeout is how long the leader waits for those voters.
	witnessTimeout = time.Second
	// A disputed failure is checked again after disputeRetry, quickDisputes times: the news of a real one reaches the other
	// servers within a few gossip intervals. The delay then doubles up to retryInterval.
	disputeRetry  = 50 * time.Millisecond
	quickDisputes = 4
)

// confirmFailures returns the changes without those that rest on an unconfirmed failure, and the nodes that it has spared. It blocks.
func confirmFailures(ctx context.Context, cfg Config, changes []*change, thorough bool) (confirmed []*change, disputed []string) {
	var nodes []string
	for _, c := range changes {
		if c.failed != "" {
			nodes = append(nodes, c.failed)
		}
	}
	if len(nodes) == 0 || cfg.AliveMembers == nil {
		return changes, nil
	}
	slices.Sort(nodes)
	responded := pingMembers(cfg.LAN.Load(), nodes)
	votes := pollVoters(ctx, cfg, nodes, thorough)
	for _, c := range changes {
		if c.failed == "" || !responded[c.failed] && votes.confirm(c.failed) {
			confirmed = append(confirmed, c)
		} else {
			disputed = append(disputed, c.failed)
		}
	}
	return confirmed, disputed
}

// pingMembers returns which of the named members respond within pingTimeout. names is sorted.
func pingMembers(pool *messages.PoolView, names []string) map[string]bool {
	responses := make(chan string, len(names))
	for _, m := range pool.Members {
		if _, named := slices.BinarySearch(names, m.Name); named && pool.Ping != nil {
			go func() {
				if pool.Ping(m) {
					responses <- m.Name
				}
			}()
		}
	}
	responded, expired := map[string]bool{}, time.After(pingTimeout)
	for range names {
		select {
		case name := <-responses:
			responded[name] = true
		case <-expired:
			return responded
		}
	}
	return responded
}

// pollVoters collects the voters' views of some members. Unless it is thorough, it waits only for a majority.
func pollVoters(ctx context.Context, cfg Config, names []string, thorough bool) *failureVotes {
	status := cfg.Status.Load()
	others := slices.DeleteFunc(status.Peers(), func(p messages.RaftServer) bool { return !p.Voter || p.ID == status.LeaderID })
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	views := make(chan *wire.AliveMembers, len(others))
	for _, p := range others {
		go func() {
			view, _ := cfg.AliveMembers(ctx, p.Address, names) // a server that does not respond has no say
			views <- view
		}()
	}
	own := cfg.LAN.Load().AliveAmong(names)
	own.Isolated = own.Isolated && len(others) > 0 // a single server may really be the last member
	votes := &failureVotes{alive: map[string]int{}}
	votes.add(own)
	for range others {
		if votes.add(<-views); !thorough && votes.witnesses > (len(others)+1)/2 {
			break
		}
	}
	return votes
}

// failureVotes counts the servers that see each member alive.
type failureVotes struct {
	witnesses int
	alive     map[string]int
}

// add counts a server's view, which may be nil. An isolated server knows nothing about others.
func (v *failureVotes) add(view *wire.AliveMembers) {
	if view == nil || view.Isolated {
		return
	}
	v.witnesses++
	for _, name := range view.Names {
		v.alive[name]++
	}
}

// confirm reports whether most witnesses agree that a member is not alive.
func (v *failureVotes) confirm(name string) bool { return 2*v.alive[name] < v.witnesses }

// recordDisputes counts consecutive reconciliations with disputed failures, and returns the delay before the next one.
func (a *leaderActor) recordDisputes(nodes []string) time.Duration {
	l := a.leadership
	if len(nodes) == 0 {
		l.disputes = 0
		return l.renames.nextReconcile()
	}
	if l.disputes++; l.disputes == quickDisputes+6 { // after more than a second
		a.log.Warn("not marking nodes as failed because they respond to pings or other servers see them alive; check the firewall for the LAN gossip port",
			zap.Int("nodes", len(nodes)), zap.String("first", nodes[0]))
	}
	return backoff.Delay(l.disputes-quickDisputes, disputeRetry, retryInterval)
}
