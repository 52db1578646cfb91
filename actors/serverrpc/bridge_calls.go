package serverrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// requestTimeout is how long a request may stand still after its first byte, and
	// writeTimeout how long the client may take to read writePart bytes of an answer. Neither
	// limits the whole, which may be large, and the link slow.
	requestTimeout = 30 * time.Second
	writeTimeout   = 30 * time.Second
	writePart      = 64 << 10
)

// callStream is a plain connection, or a stream of a multiplexed one, that carries calls. One
// goroutine at a time reads the requests, and each request is executed on a goroutine of its own.
type callStream struct {
	srv    *server
	nc     net.Conn
	in     *frame.Reader
	next   *call // that is being read
	client *clientInfo
	begun  bool // a part of a request has arrived; only the goroutine that reads uses it

	ctx      context.Context // ends with the stream
	waits    context.Context // for blocking queries: also ends when a drain begins
	endCalls context.CancelFunc
	endWaits context.CancelFunc

	writeMu sync.Mutex // keeps answers from interleaving
}

func (s *server) newCallStream(ctx context.Context, nc net.Conn, client *clientInfo) *callStream {
	limit := s.cfg.MaxRequest
	if client.unverified {
		limit = maxUnverifiedRequest
	}
	c := &callStream{srv: s, nc: nc, client: client}
	c.in = frame.NewReader(requestReader{c}, frame.RequestLimits(limit))
	c.in.Grow = func(bytes int) error {
		c.next.reserved += bytes
		return c.next.memory.Take(c.ctx, int64(bytes))
	}
	c.ctx, c.endCalls = context.WithCancel(ctx)
	c.waits, c.endWaits = context.WithCancel(client.waits)
	return c
}

// cancel ends the requests in flight.
func (s *callStream) cancel() {
	s.endCalls()
	s.endWaits()
}

// requestReader limits the time for each read of a request, but not the time until one begins.
type requestReader struct{ stream *callStream }

// Read implements io.Reader.
func (r requestReader) Read(b []byte) (int, error) {
	if r.stream.begun {
		_ = r.stream.nc.SetReadDeadline(time.Now().Add(requestTimeout)) // if this fails, the read fails, too
	}
	return r.stream.nc.Read(b)
}

// call is a request.
type call struct {
	frame.RequestHeader
	method   *method
	args     wire.Request
	reply    any
	token    *wire.ACLTokenResponse // for the response header
	memory   memory.Account
	reserved int // bytes of memory requested for reading the arguments
	caller   fair.Caller
	share    *fair.Request // nil for a local method
	admitted bool          // it has its slots, and is to be executed
	ctx      context.Context
}

// serve reads the requests of a plain connection until it ends. Then it cancels the requests in flight, because
// they cannot be answered any more.
func (s *callStream) serve() {
	defer s.cancel()
	for {
		next, open := s.readRequest()
		if !open {
			return
		}
		if s.in.Release(); next != nil {
			go s.start(next)
		}
	}
}

// readRequest returns the next request, which must be started, or nil if that was refused. open is false if the stream cannot
// be read any more.
func (s *callStream) readRequest() (next *call, open bool) {
	_ = s.nc.SetReadDeadline(time.Time{})
	s.begun = false
	if _, err := s.in.Await(); err != nil {
		s.logReadError(err)
		return nil, false
	}
	s.begun = true
	next = &call{memory: s.srv.cfg.Memory.Open(s.client.address)}
	s.next = next
	err := s.receive(next)
	if s.next = nil; next.admitted {
		return next, true
	}
	next.share.Reject()
	next.share.End()
	next.memory.Close()
	if err != nil {
		s.logReadError(err)
	}
	return nil, err == nil
}

// receive reads and decodes a request, and admits or refuses it.
func (s *callStream) receive(next *call) error {
	req := &next.RequestHeader
	if err := s.in.Header(req); err != nil {
		return err
	}
	body, err := s.in.Body()
	if err != nil {
		return s.refuseUnread(next, err)
	}
	metric.RPCRequest.Add(1)
	s.srv.cfg.Served.Count()
	m, ok := s.srv.methods[req.ServiceMethod]
	if !ok || s.client.unverified && !wire.IsUnverified(m.name) {
		return s.refuse(req, fmt.Errorf("%w method %s", wire.ErrUnknownMethod, req.ServiceMethod))
	}
	if why := s.client.notServer; m.serversOnly && why != nil {
		s.srv.refuseInsecure(s.nc, "rejected a request that only servers may send", zap.String("method", m.name), zap.Error(why))
		return s.refuse(req, fmt.Errorf("only servers may call %s, and the client is not one: %w", m.name, why))
	}
	next.method, next.args = m, m.newArgs()
	if err := s.in.Decode(body, next.args); err != nil {
		return s.refuse(req, err)
	}
	if err := checkTenancy(body, next.args); err != nil {
		return s.refuse(req, err)
	}
	next.memory.Give(int64(next.reserved - len(body))) // memory is reserved in steps that exceed most requests
	s.identify(next, len(body))
	return s.admit(next)
}

// identify finds the caller of a request, and starts to schedule and count it.
func (s *callStream) identify(call *call, size int) {
	inv, name := s.srv.cfg.Invoker, call.method.name
	accessor := inv.Accessor(call.args.TokenSecret())
	call.caller = fair.NewCaller(accessor, s.client.address, inv.IsUrgent(call.method.declared, call.args, accessor))
	switch {
	case call.method.local:
		return
	case endpoint.TraitsOf(call.method.declared).Has(endpoint.Background):
		call.share = inv.Scheduler().BeginBackground(call.caller, s.client.address, name)
	default:
		call.share = inv.Scheduler().Begin(call.caller, s.client.address, name)
	}
	if inv.IsServer(s.client.address) {
		call.share.Forwarded()
	}
	call.share.Received(size)
	call.memory.Assign(call.share)
}

// refuseUnread rejects a request whose arguments are too large or get no memory, and skips the rest of them. The
// client may still be sending them, and reads no response before it has sent all. Any other read error is returned.
func (s *callStream) refuseUnread(call *call, why error) error {
	switch {
	case s.client.unverified || !s.in.CanSkip():
		return why
	case errors.Is(why, messages.ErrOverloaded):
		why = fmt.Errorf("%w: %w", dispatch.ErrNoMemory, why)
	case errors.Is(why, frame.ErrTooLarge):
		s.srv.warn(s.nc, "rejected a request that is too large", zap.String("method", call.ServiceMethod), zap.Error(why))
		if !errors.Is(why, frame.ErrTooDense) {
			why = fmt.Errorf("%w; larger values need a larger limits.kv_max_value_size on all servers as well", why)
		}
	default:
		return why
	}
	call.memory.Close() // a slow client must not hold it during the skip
	if err := s.refuse(&call.RequestHeader, why); err != nil {
		return err
	}
	return s.in.Skip()
}

// admit takes the slots for a request, or refuses it if there are too many or the agent is leaving.
func (s *callStream) admit(call *call) error {
	if !s.srv.requests.Take(call.caller) {
		return s.refuse(&call.RequestHeader, s.srv.limits.Reject("rpc_requests", call.caller, errBusy))
	}
	if !s.client.slots.Take(call.caller) {
		s.srv.requests.Release(call.caller)
		return s.refuse(&call.RequestHeader, s.srv.limits.Reject("rpc_requests", call.caller, errBusy))
	}
	if !s.srv.inFlight.Enter() {
		s.release(call)
		return s.refuse(&call.RequestHeader, dispatch.ErrLeft)
	}
	call.admitted = true
	return nil
}

// release gives back the slots that admit has taken.
func (s *callStream) release(call *call) {
	s.client.slots.Release(call.caller)
	s.srv.requests.Release(call.caller)
}

// errBusy refuses a request that another server may be able to answer.
var errBusy = fmt.Errorf("%w: %w", wire.ErrRetryElsewhere, messages.ErrOverloaded)

// start executes a request that was admitted. A drain ends a blocking query.
func (s *callStream) start(call *call) {
	if !call.args.IsRead() {
		call.memory.Writes()
	}
	ctx := s.ctx
	if isBlocking(call.args) {
		ctx = s.waits
	}
	call.ctx = memory.With(ctx, &call.memory)
	call.reply = call.method.newReply()
	s.proceed(call, func(ctx context.Context) (dispatch.Outcome, error) {
		if await := call.method.await; await != nil {
			await(ctx, s.client, call.args)
		}
		return call.method.run(ctx, call.share, call.args, call.reply)
	})
}

// proceed takes a step of a request, and answers it. If the step parks a blocking query, another goroutine takes the next one.
func (s *callStream) proceed(call *call, step func(context.Context) (dispatch.Outcome, error)) {
	outcome, err := s.execute(call, step)
	if parked := outcome.Parked; parked != nil {
		parked.Sleep(call.ctx, func() { s.proceed(call, parked.Continue) })
		return
	}
	defer s.end(call)
	defer s.srv.recoverPanic(s.nc)
	s.srv.noteToken(s.nc, call.args, err)
	if s.client.unverified {
		err = withoutDiagnosis(err)
	}
	if s.ctx.Err() == nil {
		replaceNil(call.reply)
		call.token = s.wantedToken(call)
		s.answer(call, outcome.Shared, err)
	}
}

// tokenTimeout limits how long a response waits for its token, which a secondary datacenter may have to read from the primary.
const tokenTimeout = 200 * time.Millisecond

// wantedToken returns the request's token if the client has asked for it. After nil, the client makes a separate lookup.
func (s *callStream) wantedToken(call *call) *wire.ACLTokenResponse {
	if !call.WantsToken || call.caller.Accessor == "" || s.client.unverified {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, tokenTimeout)
	defer cancel()
	args, token := wire.TokenLookup(call.args.TokenSecret(), s.srv.cfg.Datacenter), new(wire.ACLTokenResponse)
	err := callerOf(s.srv.cfg, call.args).Sharing(call.share).InvokeForAgent(ctx, &endpoint.ACLTokenRead, args, token)
	if err != nil || memory.SizeOf(token) > frame.MaxHeader/4 { // the encoding adds field names
		return nil
	}
	return token
}

// execute takes a step of a request. A panic in it becomes an error, and affects no other request.
func (s *callStream) execute(call *call, step func(context.Context) (dispatch.Outcome, error)) (_ dispatch.Outcome, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(s.srv.log, "a request failed", reason, zap.String("method", call.method.name), fromField(s.nc))
			err = messages.ErrCrashed
		}
	}()
	return step(call.ctx)
}

// end gives back all that a request has taken.
func (s *callStream) end(call *call) {
	s.srv.inFlight.Leave()
	s.release(call)
	call.share.End()
	call.memory.Close()
}

// replaceNil replaces a reply that is a nil list by an empty one. Consul's agents cannot read nil
// there, and log an error.
func replaceNil(reply any) {
	if v := reflect.ValueOf(reply).Elem(); v.Kind() == reflect.Slice && v.IsNil() {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
}

// isBlocking reports whether a request is a blocking query.
func isBlocking(args wire.Request) bool {
	r, ok := args.(wire.Read)
	return ok && r.Options().MinQueryIndex > 0
}

// refuse answers a request that is not executed. It returns an error only if the stream has ended.
func (s *callStream) refuse(req *frame.RequestHeader, why error) error {
	s.answer(&call{RequestHeader: *req}, nil, why)
	return s.ctx.Err()
}

// answer writes an answer. If that fails, it closes the stream.
func (s *callStream) answer(call *call, shared *querycache.Answer, result error) {
	var m frame.Message
	var trailer []byte
	var err error
	canceled := call.share.Run(s.ctx, func() { m, trailer, err = s.encode(call, shared, result) })
	if err = cmp.Or(canceled, err); err == nil {
		call.share.Sent(len(m.Bytes()) + len(trailer))
		err = s.write(m.Bytes(), trailer)
		m.Free()
	}
	if err != nil {
		s.cancel()
		_ = s.nc.Close()
	}
}

// encode returns the response with the call's reply, or with its error. trailer follows the message, and may be nil.
func (s *callStream) encode(call *call, shared *querycache.Answer, err error) (_ frame.Message, trailer []byte, _ error) {
	var reply any
	var size int64
	if err == nil {
		if trailer = call.detachValue(); trailer != nil {
			reply, err = call.reply, call.memory.Take(s.ctx, int64(len(trailer)))
		} else if trailer, err = call.listAsJSON(s.ctx, shared); trailer != nil {
			reply = call.reply.(wire.Reply).Meta()
		} else if err == nil {
			reply = encodedOnce(shared, call.reply)
			size = memory.SizeOf(reply)
			err = call.memory.Take(s.ctx, size)
		}
		if errors.Is(err, messages.ErrOverloaded) {
			err = fmt.Errorf("%w: %w", wire.ErrRetryElsewhere, err)
		}
	}
	resp := frame.ResponseHeader{ServiceMethod: call.ServiceMethod, Seq: call.Seq, Token: call.token}
	if err != nil {
		metric.RPCRequestError.Add(1)
		if errors.Is(err, wire.ErrRetryElsewhere) || errors.Is(err, wire.ErrRetryLater) || errors.Is(err, messages.ErrOverloaded) {
			call.share.Reject()
		}
		resp.Error, reply, trailer, size = err.Error(), struct{}{}, nil, 0
	}
	if len(resp.Error) > frame.MaxHeader/2 {
		resp.Token = nil
	}
	resp.TrailerSize = len(trailer)
	m, err := frame.NewMessage(&resp, reply, int(size)+len(resp.ServiceMethod)+len(resp.Error)+headerSize)
	call.memory.Keep(int64(len(m.Bytes()) + len(trailer)))
	if err != nil {
		resp.Error, resp.Token = "the reply cannot be encoded: "+err.Error(), nil
		m, err = frame.NewMessage(&resp, struct{}{}, 0)
	}
	return m, trailer, err
}

// headerSize is the length of a frame.ResponseHeader without its texts, and a little more.
const headerSize = 64

// write sends a message and its trailer. A short trailer shares the message's system call.
func (s *callStream) write(message, trailer []byte) error {
	if len(trailer) < writePart {
		message, trailer = append(message, trailer...), nil
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for _, b := range [][]byte{message, trailer} {
		for part := range slices.Chunk(b, writePart) {
			_ = s.nc.SetWriteDeadline(time.Now().Add(writeTimeout)) // if this fails, the write fails, too
			if _, err := s.nc.Write(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// logReadError logs why a stream ends, unless the client or this server has closed it.
func (s *callStream) logReadError(err error) {
	var timeout net.Error
	switch {
	case isDisconnect(err) || s.ctx.Err() != nil:
	case errors.Is(err, os.ErrDeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		s.srv.warn(s.nc, "closed a connection: timed out reading the request")
	default:
		s.srv.warn(s.nc, "closed a connection: cannot read the request", zap.Error(err))
	}
}
