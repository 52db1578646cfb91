package dns

import (
	"iter"
	"sort"
	"strings"

	"github.com/miekg/dns"
)

// Sizes of messages and records in bytes, and numbers of records.
const (
	minUDPSize    = 512   // without EDNS (RFC 1035); also the minimum with EDNS
	maxUDPSize    = 4096  // on public networks, even if the client accepts more: its address may be forged, and the answer may go to a victim
	maxPacketSize = 65467 // on local networks: what a UDP packet holds with the longest IP header
	maxTCPSize    = 65535
	minRecordSize = 11 // no record is smaller, compressed or not

	// maxUDPAnswers is the upper limit of udp_answer_limit. More answers with long names
	// do not fit in 512 bytes anyway.
	maxUDPAnswers = 8
)

// response has all records that are known for a question. It is the same for all clients
// unless perClient is set. It is immutable, and so are its records.
type response struct {
	rcode   int
	answer  []dns.RR
	targets [][]dns.RR // for each answer: the address records of the host that it names; nil: no answer names one
	ns      []dns.RR
	extra   []dns.RR // further additional records
	meta    []dns.RR // metadata and other records that no answer refers to
	weights []uint64 // with selectable: each answer's relative chance to come first; nil: equal chances

	why        reason // set if answer is empty
	withoutSOA bool   // the response has no SOA record, although it has no data

	selectable bool // a client may get only some of the answers, in random order
	limit      int  // with selectable: the maximum number of answers; 0: no limit

	ranked    bool // with selectable: the best answers come first, so their order stays
	perClient bool // the response is only for the client that asked
}

// selection is the part of a response that one client gets. It may still be too large for
// the message.
type selection struct {
	answer   []dns.RR
	ns       []dns.RR
	extra    []dns.RR // the address records of hosts that the answers name, and further ones
	extraEnd []int    // for each answer: the number of records in extra that belong to it and the answers before it; nil: all
	meta     []dns.RR // metadata
	omitted  int      // the number of answers that were not selected
}

// selectFor selects the answers for one client: in random order unless they are ranked,
// and no more than can fit. intn returns a random number below its argument.
func (r *response) selectFor(b bounds, intn func(int) int) *selection {
	s := &selection{answer: r.answer, ns: r.ns, extra: r.extra, meta: r.meta}
	if !r.selectable {
		return s
	}
	all := len(r.answer)
	if r.limit > 0 {
		all = min(all, r.limit)
	}
	n := all
	if b.answers > 0 {
		n = min(n, b.answers)
	}
	s.answer = make([]dns.RR, 0, min(n, b.size/minRecordSize))
	if r.targets != nil {
		s.extra = append(make([]dns.RR, 0, len(r.extra)+cap(s.answer)), r.extra...)
		s.extraEnd = make([]int, 0, cap(s.answer))
	}
	added := make(map[*dns.RR]struct{}) // the hosts whose records are in extra
	if r.ranked {
		intn = func(int) int { return 0 } // the first one that is left
	}
	left := b.size
	for i := range randomIndexes(len(r.answer), n, r.weights, intn) {
		if left -= minSize(r.answer[i]); left < 0 {
			break
		}
		s.answer = append(s.answer, r.answer[i])
		if r.targets == nil {
			continue
		}
		if extra := r.targets[i]; len(extra) > 0 {
			if _, dup := added[&extra[0]]; !dup {
				added[&extra[0]] = struct{}{}
				s.extra = append(s.extra, extra...)
				for _, rr := range extra {
					left -= minSize(rr)
				}
			}
		}
		s.extraEnd = append(s.extraEnd, len(s.extra))
	}
	s.omitted = all - len(s.answer)
	return s
}

// randomIndexes yields count different numbers below n, in random order. weights is nil, or holds a weight for each number.
// The first call of intn determines the first number, which packedAnswer.choose relies on.
func randomIndexes(n, count int, weights []uint64, intn func(int) int) iter.Seq[int] {
	return func(yield func(int) bool) {
		if weights != nil {
			yieldByWeight(weights, count, intn, yield)
			return
		}
		all := make([]int32, n)
		for i := range all {
			all[i] = int32(i)
		}
		for i := range count {
			j := i + intn(n-i)
			all[i], all[j] = all[j], all[i]
			if !yield(int(all[i])) {
				return
			}
		}
	}
}

// minSize returns the minimum size of a record in a message, in bytes. It assumes that
// all names are compressed that can be.
func minSize(rr dns.RR) int {
	const head = 2 + 10
	switch rr := rr.(type) {
	case *dns.A:
		return head + 4
	case *dns.AAAA:
		return head + 16
	case *dns.SRV: // the target of an SRV record is never compressed (RFC 2782)
		if strings.Contains(rr.Target, `\`) {
			return head + 6 + 1 // escapes make the text longer than the name
		}
		return head + 6 + len(rr.Target)
	default:
		return minRecordSize
	}
}

// bounds are the limits for an answer to one client.
type bounds struct {
	size    int // bytes of the message
	answers int // 0: as many as fit
}

// route is how an answer gets to its client. It limits the size of the answer.
type route byte

const (
	routePublic route = iota // over UDP to a public network, whose addresses can be forged from anywhere
	routeLocal               // over UDP to a private network, or to one that this machine is in
	routeTCP
)

// clientBounds returns the limits for the client that sent req. udp_answer_limit applies
// only to clients that accept no more than 512 bytes.
func clientBounds(req *dns.Msg, set *settings, to route) bounds {
	if to == routeTCP {
		return bounds{size: maxTCPSize}
	}
	b := bounds{size: minUDPSize}
	if opt := req.IsEdns0(); opt != nil {
		limit := maxUDPSize
		if to == routeLocal {
			limit = maxPacketSize
		}
		b.size = min(max(int(opt.UDPSize()), minUDPSize), limit)
	}
	if b.size == minUDPSize && set.UDPAnswerLimit > 0 {
		b.answers = min(set.UDPAnswerLimit, maxUDPAnswers)
	}
	return b
}

// fill adds the selection to m, which already has the header, the question and the OPT
// record. If not everything fits, it leaves out the metadata first, then the authority
// section, then answers together with their additional records. If not even one answer
// fits with its additional records, it leaves out all of these. It reports whether
// answers are missing.
func (s *selection) fill(m *dns.Msg, size int) (trimmed bool) {
	opt := m.Extra
	n := min(len(s.answer), size/minRecordSize) // more cannot fit, so they need not be measured
	try := func(answers int, ns, meta bool) bool {
		m.Answer = s.answer[:answers]
		m.Ns, m.Extra = nil, opt
		if ns {
			m.Ns = s.ns
		}
		if extra := s.extraFor(answers); len(extra) > 0 || meta && len(s.meta) > 0 {
			m.Extra = make([]dns.RR, 0, len(extra)+len(s.meta)+len(opt))
			m.Extra = append(m.Extra, extra...)
			if meta {
				m.Extra = append(m.Extra, s.meta...)
			}
			m.Extra = append(m.Extra, opt...)
		}
		return fits(m, size)
	}
	if try(n, true, true) || try(n, true, false) || try(n, false, false) {
		return n < len(s.answer)+s.omitted
	}
	leftOut := fewestLeftOut(n, func(leave int) bool { return try(n-leave, false, false) })
	if leftOut == n && n > 0 && len(s.extra) > 0 {
		m.Extra = opt
		return (&selection{answer: s.answer, omitted: s.omitted}).fill(m, size)
	}
	if !try(n-leftOut, false, false) || leftOut == n {
		m.Extra = opt // the additional records that belong to no answer do not fit either
	}
	return n-leftOut < len(s.answer)+s.omitted
}

// fewestLeftOut returns the smallest number from 1 to n for which fits returns true, or
// n. It tries small numbers first, because the result is usually small.
func fewestLeftOut(n int, fits func(int) bool) int {
	few := 1
	for few < n && !fits(few) {
		few *= 2
	}
	from := few / 2 // does not fit
	return from + sort.Search(min(few, n)-from, func(i int) bool { return fits(from + i) })
}

// extraFor returns the additional records for the first n answers.
func (s *selection) extraFor(n int) []dns.RR {
	switch {
	case s.extraEnd == nil:
		return s.extra
	case n == 0:
		return nil
	default:
		return s.extra[:s.extraEnd[n-1]]
	}
}

// fits reports whether the packed message has at most size bytes.
func fits(m *dns.Msg, size int) bool {
	compress := m.Compress
	m.Compress = false
	plain := m.Len() // much faster to compute, and usually small enough
	m.Compress = compress
	return plain <= size || compress && m.Len() <= size
}
