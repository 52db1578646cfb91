package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
)

// recursors forwards queries to the configured recursors. Its methods are called on many
// goroutines, and block.
type recursors struct {
	log      *zap.Logger
	slots    *fair.Pool // one for each query that waits
	refusals *limits.Refusals
	dial     func(ctx context.Context, network, address string) (net.Conn, error)

	mu           sync.Mutex
	health       recursorHealth
	outageLogged time.Time

	failureLogged atomic.Bool // the log has reported that no recursor has an answer
}

func newRecursors(log *zap.Logger, limit int, refusals *limits.Refusals) *recursors {
	return &recursors{log: log, refusals: refusals, dial: new(net.Dialer).DialContext, slots: fair.NewPool(limit), health: recursorHealth{}}
}

// forward sends a query to one recursor after the other until one has an answer. NXDOMAIN
// is an answer. Recursors that have recently been silent come last. forward returns nil
// if none has an answer, or if the limit of waiting queries is reached.
func (r *recursors) forward(ctx context.Context, client netip.Addr, req *dns.Msg, set *settings, tcp bool) *dns.Msg {
	if !r.slots.Take(fair.Caller{Address: client}) {
		r.refusals.Drop("dns_recursions", fair.Caller{Address: client})
		return nil
	}
	defer r.slots.Release(fair.Caller{Address: client})
	ctx, cancel := context.WithTimeout(ctx, recursionTimeout(set.RecursorTimeout, len(set.Recursors)))
	defer cancel()
	ask := recursorQuery(req)
	for _, addr := range r.order(set) {
		if answer := r.askOne(ctx, ask, addr, set.RecursorTimeout, tcp); answer != nil {
			answer.Id = req.Id
			return answer
		}
		if ctx.Err() != nil {
			break
		}
	}
	if !r.failureLogged.Swap(true) {
		r.log.Warn("all recursors failed; further failures are logged at DEBUG until one responds",
			questionField(req), zap.Strings("recursors", set.Recursors))
	}
	r.logOutage(set.Recursors)
	return nil
}

// logOutage logs an error once a minute while no recursor responds to any query.
func (r *recursors) logOutage(addrs []string) {
	r.mu.Lock()
	now := time.Now()
	due := now.Sub(r.outageLogged) >= time.Minute && r.health.allDown(addrs, now)
	if due {
		r.outageLogged = now
	}
	r.mu.Unlock()
	if due {
		r.log.Error("no recursor responds, so names outside the cluster's domain do not resolve", zap.Strings("recursors", addrs))
	}
}

// recursorQuery returns the query that a recursor gets for the query of a client. The OPT
// record of the client, with its cookie, and its signature are only for this agent, so
// the recursor gets an OPT record of ours (RFC 6891).
func recursorQuery(req *dns.Msg) *dns.Msg {
	ask := *req
	ask.Id = dns.Id() // an attacker who forges answers could know the client's ID
	ask.Answer, ask.Ns, ask.Extra = nil, nil, nil
	if opt := req.IsEdns0(); opt != nil {
		ask.Extra = []dns.RR{forwardedOPT(opt, opt, min(opt.UDPSize(), maxUDPSize))}
	}
	return &ask
}

// forwardedOPT returns the OPT record for the next hop. It has the DO bit of the client's
// record, and those options of from that are meant for the client or the recursor rather
// than for this agent: the client's subnet and the reason of an error. from may be nil.
func forwardedOPT(client, from *dns.OPT, size uint16) *dns.OPT {
	opt := newOPT(client, size)
	if from != nil {
		for _, o := range from.Option {
			if o.Option() == dns.EDNS0SUBNET || o.Option() == dns.EDNS0EDE {
				opt.Option = append(opt.Option, o)
			}
		}
	}
	return opt
}

// askOne asks one recursor and records whether it answered. It returns nil if the
// recursor has no usable answer.
func (r *recursors) askOne(ctx context.Context, ask *dns.Msg, addr string, timeout time.Duration, tcp bool) *dns.Msg {
	began := time.Now()
	answer, err := r.exchange(ctx, ask, addr, timeout, tcp)
	var fault net.Error
	switch {
	case !errors.As(err, &fault): // it has answered, even if the answer cannot be used
		if r.updateHealth(func(s recursorHealth) bool { return s.markAnswered(addr, time.Now()) }) {
			r.log.Info("recursor has recovered", zap.String("recursor", addr))
		}
	case time.Since(began) >= timeout || !fault.Timeout(): // otherwise the time of the query had run out, not that of the recursor
		if r.updateHealth(func(s recursorHealth) bool { return s.markSilent(addr, began, time.Now()) }) {
			r.log.Warn("recursor is not responding; trying the others first", zap.String("recursor", addr), zap.Error(err))
		}
	}
	switch {
	case err != nil:
		r.log.Debug("recursor did not respond", zap.String("recursor", addr), questionField(ask), zap.Error(err))
		return nil
	case answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError:
		r.log.Debug("recursor returned an error", zap.String("recursor", addr), questionField(ask),
			zap.String("rcode", dns.RcodeToString[answer.Rcode]))
		return nil
	}
	r.failureLogged.Store(false)
	return answer
}

// updateHealth changes the health of a recursor, and returns the result of change.
func (r *recursors) updateHealth(change func(recursorHealth) bool) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return change(r.health)
}

// order returns the recursors in the order in which to ask them.
func (r *recursors) order(set *settings) []string {
	all := set.Recursors
	if set.RecursorStrategy == "random" {
		all = slices.Clone(all)
		rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.health) > len(all) {
		r.health.keepOnly(all)
	}
	return r.health.order(all, time.Now())
}

var errOtherQuestion = errors.New("the response does not match the question")

// resendParts are the fractions of the timeout after which a query is sent again over
// UDP, because a packet may be lost: a quarter, a quarter, and the remaining half.
var resendParts = []time.Duration{4, 4, 2}

// exchange sends a query to one recursor. A truncated answer is a valid one: the client
// repeats its query over TCP.
func (r *recursors) exchange(ctx context.Context, ask *dns.Msg, addr string, timeout time.Duration, tcp bool) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	network, parts := "udp", resendParts
	if tcp {
		network, parts = "tcp", []time.Duration{1}
	}
	conn, err := r.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	for _, part := range parts {
		client := &dns.Client{Net: network, Timeout: timeout / part}
		var answer *dns.Msg
		answer, _, err = client.ExchangeWithConnContext(ctx, ask, &dns.Conn{Conn: conn})
		switch {
		case !tcp && isCut(answer, err) && answer.Id == ask.Id:
			return &dns.Msg{MsgHdr: answer.MsgHdr, Question: ask.Question}, nil
		case err == nil && (len(answer.Question) != 1 || !sameQuestion(answer.Question[0], ask.Question[0])):
			return nil, errOtherQuestion
		case err == nil:
			return answer, nil
		case ctx.Err() != nil || !isTimeout(err):
			return nil, err
		}
	}
	return nil, err
}

// isCut reports whether a response has the TC flag, and ends inside a record or before the end of its question (RFC 1035, 4.2.1).
// answer and err are the results of parsing it.
func isCut(answer *dns.Msg, err error) bool {
	return answer != nil && answer.Truncated && (err != nil || len(answer.Question) == 0 || answer.Question[0].Qclass == 0)
}

// isTimeout reports whether err is a timeout.
func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}

func sameQuestion(a, b dns.Question) bool {
	return a.Qtype == b.Qtype && a.Qclass == b.Qclass && strings.EqualFold(a.Name, b.Name)
}

// resolve returns the records that the recursors have for a name. If they do not fit in a
// UDP packet, it asks again over TCP.
func (r *recursors) resolve(ctx context.Context, client netip.Addr, name string, qtype uint16, set *settings) []dns.RR {
	ask := new(dns.Msg)
	ask.SetQuestion(name, qtype)
	answer := r.forward(ctx, client, ask, set, false)
	if answer != nil && answer.Truncated {
		if whole := r.forward(ctx, client, ask, set, true); whole != nil {
			answer = whole
		}
	}
	if answer == nil {
		return nil
	}
	return answer.Answer
}

func questionField(req *dns.Msg) zap.Field {
	q := req.Question[0]
	return zap.String("question", q.Name+" "+dns.Type(q.Qtype).String())
}
