package gossip

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
)

// When many members die together, memberlist takes its failed probes for its own fault, and probes up to eight times less often. A
// sweep tests that assumption: it probes many members at once, and suspects the silent ones if others respond. See "Many failures
// at once" in docs/design/membership.md.

// swept reports the result of a sweep.
type swept struct {
	*bridge
	pinged   int
	suspects []messages.Member
	err      error
}

// sweepIfSlowed runs once per probe interval. It sends nothing while memberlist probes at full speed.
func (a *gossipActor) sweepIfSlowed() {
	lib, b, pool := a.lib, a.bridge, a.cfg.View.Load().Members
	if lib.serf.Memberlist().GetHealthScore() == 0 || !a.sweeps.due(lib.config.ProbeInterval, time.Now()) {
		return
	}
	members := othersAlive(pool, a.cfg.NodeName)
	if len(members) <= minSilent {
		return
	}
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	members = members[:min(len(members), sweepSize)]
	a.sweeps.running = true
	go func() {
		suspects, err := lib.sweep(members)
		b.send(&swept{b, len(members), suspects, err})
		lib.warnReturned(suspects, silenceLimit(len(pool), lib.config.ProbeInterval), b.stop)
	}()
}

func (a *gossipActor) swept(msg *swept) {
	names := make([]string, len(msg.suspects))
	for i, m := range msg.suspects {
		names[i] = m.Name
	}
	a.sweeps.finish(names, time.Now())
	if msg.err != nil {
		a.log.Warn(a.cfg.logPrefix()+" many members seem to be down, but memberlist could not be updated; the pool will detect the failures by its probes", zap.Error(msg.err))
	} else if len(names) > 0 {
		a.log.Info(fmt.Sprintf("%s %d of %d probed members seem to be down, suspecting them", a.cfg.logPrefix(), len(names), msg.pinged), logfield.Status("suspect"))
	}
}

// sweep suspects the members whose machines are silent, and returns them. It suspects none if this agent's own network
// is in doubt, if the path to them loses packets, or if another member reaches one of them.
func (l *library) sweep(members []messages.Member) (suspects []messages.Member, err error) {
	responders, silent := l.survey(members)
	if len(responders) == 0 || len(silent) < minSilent {
		return nil, nil
	}
	var (
		all                                sync.WaitGroup
		starved                            bool
		byUDP, byTCP, gone, relayed, lossy []messages.Member
	)
	began, witnesses := time.Now(), responders[:min(len(responders), peerSample)]
	all.Go(func() { starved = l.transport.starved(began, l.config.ProbeTimeout) })
	all.Go(func() { byUDP = passing(witnesses, l.pingMember) })
	all.Go(func() { byTCP, _ = l.survey(witnesses) })
	all.Go(func() { gone = passing(silent, l.isMachineGone) })
	all.Go(func() { relayed = l.pingThrough(responders, silent) })
	all.Go(func() { lossy = passing(silent[:minSilent], l.isPathLossy) })
	all.Wait()
	onlyIndirect := slices.ContainsFunc(relayed, func(m messages.Member) bool {
		return slices.ContainsFunc(gone, func(g messages.Member) bool { return g.Name == m.Name })
	})
	if starved || onlyIndirect || len(lossy) > 0 || len(byUDP) == 0 || len(byTCP) == 0 || len(gone) < minSilent {
		return nil, nil
	}
	suspects, err = l.suspect(gone...)
	passing(responders, l.pingMember) // the pings carry the suspicions, which gossip would send mostly to the dead
	return suspects, err
}

// survey returns the members that respond to a ping over TCP, and those whose machines are silent. Over UDP, each response would use up
// one transmission of that member's gossip, and fewer members would hear a refutation.
func (l *library) survey(members []messages.Member) (responders, silent []messages.Member) {
	responded, dialErrs := make([]bool, len(members)), make([]error, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			conn, err := l.connect(m)
			responded[i], dialErrs[i] = err == nil && l.pingOn(conn, m, l.isAck), err
		})
	}
	all.Wait()
	for i, m := range members {
		if responded[i] {
			responders = append(responders, m)
		} else if isSilence(dialErrs[i]) {
			silent = append(silent, m)
		}
	}
	return responders, silent
}

// isSilence reports whether a dial has found no machine. The kernel of a stalled or restarting agent still accepts or refuses a connection.
func isSilence(err error) bool {
	inconclusive := errors.Is(err, platform.ErrProcessFiles) || errors.Is(err, platform.ErrSystemFiles) || errors.Is(err, errLeavingPool)
	return err != nil && !errors.Is(err, platform.ErrConnRefused) && !inconclusive
}

// isMachineGone reports whether nothing responds at a member's address.
func (l *library) isMachineGone(m messages.Member) bool {
	acked := make(chan bool, 1)
	go func() { acked <- l.pingMember(m) }()
	err := l.dial(m)
	return !<-acked && isSilence(err)
}

// isPathLossy reports whether only some of several concurrent dials reach a member. TCP retransmits a SYN after a dial's timeout, so
// one dial cannot tell packet loss from a dead machine. Unlike UDP pings, dials use up no gossip.
func (l *library) isPathLossy(m messages.Member) bool {
	const dials = 16
	lost := passing(slices.Repeat([]messages.Member{m}, dials), func(m messages.Member) bool { return isSilence(l.dial(m)) })
	return len(lost) > 0 && len(lost) < dials
}

// warnReturned pings a few suspects until they have had time to fail, and syncs with the first that responds. Gossip sends a suspicion
// only a few times, so after a short partition the suspects would otherwise not learn that they have to refute it.
func (l *library) warnReturned(suspects []messages.Member, within time.Duration, stop <-chan struct{}) {
	for end := time.Now().Add(within); len(suspects) > 0 && time.Now().Before(end); {
		next := time.After(l.config.ProbeTimeout)
		returned := passing(suspects[:min(len(suspects), peerSample)], l.pingMember)
		if len(returned) > 0 {
			_, _ = l.serf.Memberlist().Join([]string{returned[0].Name + "/" + address(returned[0])}) // memberlist logs the error
			return
		}
		select {
		case <-next:
		case <-stop:
			return
		}
	}
}

func (l *library) pingMember(m messages.Member) bool { return l.ping(m.Name, m.Addr, m.Port) }

// passing tests all members concurrently, and returns those that pass.
func passing(members []messages.Member, test func(messages.Member) bool) (passed []messages.Member) {
	results := make([]bool, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { results[i] = test(m) })
	}
	all.Wait()
	for i, m := range members {
		if results[i] {
			passed = append(passed, m)
		}
	}
	return passed
}
