package telemetry

import (
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// storeBudget limits the memory of the leader's pairs and their history, in bytes.
const storeBudget = 64 << 20

// Estimates of the memory that each object uses with its index entries, in addition to its names and history.
const pairOverhead, partyOverhead, subsetOverhead = 304, 256, 96

// store holds the leader's figures. Times inside it are positive offsets from the epoch, so they follow the monotonic clock.
type store struct {
	datacenter string
	epoch      time.Time // a multiple of longestStep on the wall clock, so that steps begin at round times, and earlier than any sighting
	since, now time.Duration

	steps      steps
	resolution int           // the index in resolutions
	resolvedAt time.Duration // when the resolution last changed
	sweptAt    time.Duration

	parties   map[string]*party // by party.key
	pairs     map[pairKey]*pair
	byService map[string][]*pair      // by the name of each local end, in lower case
	faults    map[*pair]time.Duration // the latest sample that was faulty, or after which the pair was failing
	presence  presence

	budget, used int
	accounts     map[string]*account // by service name in lower case
	dropped      uint64

	shared       *snapshot // the latest snapshot of all pairs, while it may be reused
	sharedFaulty *snapshot // the same for the pairs with recent faults
}

// account is the memory that one service's reports use.
type account struct {
	service string
	used    int
}

func newStore(datacenter string, budget int, now time.Time) *store {
	since := now.Sub(now.Truncate(longestStep.offset())) + longestStep.offset() + remembered
	return &store{
		datacenter: datacenter, epoch: now.Add(-since), since: since, now: since, steps: steps{tick(since / tickLength)}, budget: budget,
		parties: map[string]*party{}, pairs: map[pairKey]*pair{}, byService: map[string][]*pair{}, accounts: map[string]*account{},
		faults: map[*pair]time.Duration{}, presence: newPresence(),
	}
}

// advance sets the store's clock.
func (s *store) advance(now time.Time) {
	before := s.tick()
	if s.now = max(s.now, now.Sub(s.epoch)); s.tick() != before {
		s.steps = s.steps.advanced(before, s.tick(), resolutions[s.resolution])
	}
}

func (s *store) tick() tick { return tick(s.now / tickLength) }

// reportInterval returns the delay that agents should leave between reports: a millisecond for each proxy, within limits.
func (s *store) reportInterval() time.Duration {
	return min(max(time.Duration(len(s.presence.proxies))*time.Millisecond, minInterval), maxInterval)
}

// add stores the verified parts of a report, and returns how many samples it had to drop.
func (s *store) add(report *trafficrpc.Report, parts []trafficrpc.Verified, now time.Time) (dropped int) {
	s.advance(now)
	if len(parts) == 0 || s.presence.repeated(report, s.now) {
		return 0
	}
	backlog := report.Age > s.now-s.since
	for i := range parts {
		dropped += s.addService(&parts[i], backlog)
		s.coarsen()
	}
	s.dropped = sum(sum(s.dropped, report.Dropped), uint64(dropped))
	return dropped
}

// source is the service whose samples are being added.
type source struct {
	key     []byte // the packed service
	account *account
	linked  map[string]bool
	backlog bool // the samples began before the store did, so their counts would inflate the rates
}

func (s *store) addService(part *trafficrpc.Verified, backlog bool) (dropped int) {
	if part.Service == "" || !validName(part.Service) {
		return 1
	}
	name := identity.Fold(part.Service)
	s.presence.heard(name, part.Proxies, s.now)
	from := source{key: appendService(nil, telemetry.Service{Name: part.Service}), account: s.accounts[name], linked: part.Linked, backlog: backlog}
	if from.account == nil {
		from.account = &account{service: name}
	}
	var sample packedSample
	for rest := part.Samples; len(rest) > 0; {
		var ok bool
		if rest, ok = sample.cut(rest); !ok || !s.addSample(&from, &sample) {
			dropped++
		}
	}
	for rest := part.Seen; len(rest) > 0; {
		var ok bool
		if rest, ok = sample.cut(rest); !ok || !s.addSighting(&from, &sample) {
			dropped++
		}
	}
	return dropped
}

func (s *store) addSample(from *source, sample *packedSample) bool {
	var figures tally
	caller, callee, ok := from.ends(sample)
	if !ok || !figures.addPacked(sample.figures) {
		return false
	}
	if from.backlog {
		if !figures.worked(telemetry.Inbound) {
			return true // without its counts, the pair would look allowed
		}
		figures = tally{}
	}
	p := s.pairFor(caller, callee, from.account)
	if p == nil {
		return false
	}
	if sample.side == telemetry.Outbound {
		figures.counts[denied] = 0 // only the callee knows
	}
	p.observe(sample.side, &figures, s.now) // even without capacity for the history
	if figures.faulty() || p.failingSince(s.now) != 0 {
		s.faults[p] = s.now
	}
	if figures.empty() {
		return true // the sample stands for a connection that is still open
	}
	t := s.trackFor(p, sample, from.account)
	if t == nil {
		return false
	}
	before := cap(t.data)
	t.add(&figures, s.steps)
	s.charge(t.owner, cap(t.data)-before)
	return true
}

// ends returns the packed caller and callee of a sample. One of them is always the source, or a service that is linked to it.
func (from *source) ends(sample *packedSample) (caller, callee []byte, ok bool) {
	switch {
	case sample.side == telemetry.Outbound:
		return from.key, sample.other, true
	case sample.side != telemetry.Inbound:
		return nil, nil, false
	case len(sample.linked) == 0:
		return sample.other, from.key, true
	}
	linked := string(sample.linked)
	return sample.other, appendService(nil, telemetry.Service{Name: linked}), from.linked[identity.Fold(linked)]
}

// pairFor finds or adds a pair. It returns nil if a name is invalid or the account has no capacity.
func (s *store) pairFor(caller, callee []byte, payer *account) *pair {
	if p := s.pairs[pairKey{s.parties[string(caller)], s.parties[string(callee)]}]; p != nil {
		return p
	}
	from, validCaller := parseService(caller, s.datacenter)
	to, validCallee := parseService(callee, s.datacenter)
	if !validCaller || !validCallee || to.Name == "" || !s.admits(payer) {
		return nil
	}
	p := &pair{pairKey: pairKey{s.party(from, caller, payer), s.party(to, callee, payer)}, creator: payer, first: s.now}
	s.pairs[p.pairKey] = p
	for _, name := range p.localNames() {
		s.byService[name] = append(s.byService[name], p)
	}
	s.charge(payer, pairOverhead)
	return p
}

// party returns the party for one end of a new pair.
func (s *store) party(service telemetry.Service, key []byte, payer *account) *party {
	p := s.parties[string(key)]
	if p == nil {
		p = &party{Service: service, key: string(key), creator: payer}
		s.parties[p.key] = p
		s.charge(payer, p.overhead())
	}
	p.pairs++
	return p
}

// localNames returns the pair's keys in store.byService.
func (p *pair) localNames() (names []string) {
	for _, end := range [...]*party{p.caller, p.callee} {
		if name := identity.Fold(end.Name); end.local() && (len(names) == 0 || names[0] != name) {
			names = append(names, name)
		}
	}
	return names
}

// trackFor returns the track for a sample, or nil if there is no capacity for it.
func (s *store) trackFor(p *pair, sample *packedSample, payer *account) *track {
	t := &p.inbound
	if sample.side == telemetry.Outbound {
		t = &p.outbound
	}
	if sample.side == telemetry.Outbound && len(sample.subset) > 0 {
		sub := p.subset(sample.subset)
		if sub == nil {
			if len(p.subsets) >= maxSubsets || !validName(string(sample.subset)) || !s.admits(payer) {
				return nil
			}
			sub = &subset{name: string(sample.subset), track: track{owner: payer}}
			p.subsets = append(p.subsets, sub)
			s.charge(payer, sub.overhead())
		}
		t = &sub.track
	}
	if t.owner == nil && s.admits(payer) {
		t.owner = payer
	} else if t.owner == nil || !s.mayGrow(t.owner) {
		return nil
	}
	return t
}

func (sub *subset) overhead() int { return subsetOverhead + len(sub.name) }

func (p *party) overhead() int { return partyOverhead + 3*len(p.key) }
