package dns

import (
	"slices"

	"github.com/miekg/dns"
)

// The maximum number of records in each section of a query. NOTIFY and IXFR have a SOA
// record. The additional section may have an OPT record and a signature.
const (
	maxQuestions  = 2 // a query has one; two are accepted here, so that the answer to them is complete (FORMERR)
	maxAnswers    = 1
	maxAuthority  = 1
	maxAdditional = 2
)

// accept decides by the header whether miekg/dns parses a packet. A packet with more
// records than a query can have is not parsed, and its answer is only a header.
func accept(h dns.Header) dns.MsgAcceptAction {
	const response, opcodeAt, opcodes = 1 << 15, 11, 0xF
	switch {
	case h.Bits&response != 0:
		return dns.MsgIgnore
	case h.Qdcount <= maxQuestions && h.Ancount <= maxAnswers && h.Nscount <= maxAuthority && h.Arcount <= maxAdditional:
		return dns.MsgAccept
	case h.Bits>>opcodeAt&opcodes != dns.OpcodeQuery:
		return dns.MsgRejectNotImplemented
	default:
		return dns.MsgReject
	}
}

// rejectInvalid returns the error reply to a query that the listener does not support, or
// nil.
func rejectInvalid(req *dns.Msg) *dns.Msg {
	opt := req.IsEdns0()
	switch {
	case req.Opcode != dns.OpcodeQuery:
		return errorReply(req, dns.RcodeNotImplemented)
	case len(req.Question) != 1, hasSeveralOPT(req.Extra): // a packet may end after its header
		return withOPT(new(dns.Msg).SetRcodeFormatError(req), req)
	case req.Question[0].Qclass != dns.ClassINET && req.Question[0].Qclass != dns.ClassANY:
		return errorReply(req, dns.RcodeRefused)
	case opt != nil && opt.Version() != 0:
		m := new(dns.Msg).SetRcode(req, dns.RcodeBadVers)
		m.SetEdns0(opt.UDPSize(), opt.Do())
		return m
	}
	return nil
}

// errorReply returns an answer without records.
func errorReply(req *dns.Msg, rcode int) *dns.Msg {
	return withOPT(new(dns.Msg).SetRcode(req, rcode), req)
}

// withOPT adds an OPT record to the answer if the query has one. That holds for every
// answer, errors included (RFC 6891).
func withOPT(m, req *dns.Msg) *dns.Msg {
	if opt := req.IsEdns0(); opt != nil {
		m.Extra = []dns.RR{replyOPT(opt)}
	}
	return m
}

// hasSeveralOPT reports whether there is more than one OPT record, which is an error.
func hasSeveralOPT(extra []dns.RR) bool {
	n := 0
	for _, rr := range extra {
		if rr.Header().Rrtype == dns.TypeOPT {
			n++
		}
	}
	return n > 1
}

// newReply returns an answer to req that has no records yet: the header, the question and
// the OPT record.
func newReply(req *dns.Msg, set *settings) *dns.Msg {
	m := new(dns.Msg).SetReply(req)
	m.Compress = !set.DisableCompress
	m.Authoritative = true
	m.RecursionAvailable = len(set.Recursors) > 0
	return withOPT(m, req)
}

// replyOPT returns the OPT record of an answer. It has the client's UDP size, and the
// client's subnet with scope 0, which means that the answer is the same for all clients
// (RFC 7871).
func replyOPT(opt *dns.OPT) *dns.OPT {
	reply := newOPT(opt, opt.UDPSize())
	for _, o := range opt.Option {
		if subnet, ok := o.(*dns.EDNS0_SUBNET); ok {
			echoed := *subnet
			echoed.SourceScope = 0
			reply.Option = append(reply.Option, &echoed)
			break
		}
	}
	return reply
}

// newOPT returns an OPT record without options. It has the DO bit of the client's record
// (RFC 3225).
func newOPT(client *dns.OPT, size uint16) *dns.OPT {
	opt := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	opt.SetUDPSize(size)
	opt.SetDo(client.Do())
	return opt
}

// fillReply adds the records of a response to an answer, as many as fit. If some are
// missing, the answer is marked as truncated, so that the client asks again over TCP.
// Without enable_truncate that is so only if the client cannot do with what it has: some
// instances of a service or some addresses of a host are enough.
func fillReply(m *dns.Msg, r *response, b bounds, set *settings, intn func(int) int) {
	m.Rcode = r.rcode
	trimmed := r.selectFor(b, intn).fill(m, b.size)
	enough := r.selectable && len(m.Answer) > 0 || hasAddress(m.Answer)
	m.Truncated = trimmed && (set.EnableTruncate || !enough)
	addReason(m, r.why, b.size)
}

// adaptRecursorReply applies our compression setting to the answer of a recursor, replaces
// its OPT record, and shortens the answer if it is larger than the client accepts.
func adaptRecursorReply(m, req *dns.Msg, b bounds, set *settings) {
	m.Compress = !set.DisableCompress
	var opt []dns.RR
	if client := req.IsEdns0(); client != nil {
		opt = []dns.RR{forwardedOPT(client, m.IsEdns0(), client.UDPSize())}
	}
	m.Extra = append(slices.DeleteFunc(m.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT }), opt...)
	if m.Len() <= b.size {
		return
	}
	s := &selection{answer: m.Answer, ns: m.Ns}
	m.Extra = opt
	m.Truncated = s.fill(m, b.size) || m.Truncated
}

// questions returns the questions of req for the log.
func questions(req *dns.Msg) []string {
	var all []string
	for _, q := range req.Question {
		all = append(all, q.Name+" "+dns.Type(q.Qtype).String())
	}
	return all
}
