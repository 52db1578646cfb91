package healthstream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// heartbeat is the longest time between two Sync events.
	heartbeat = 15 * time.Second
	// pollInterval is how often an idle stream checks what it cannot watch: a token's expiry, a client agent's cached permissions,
	// and contact with the leader.
	pollInterval = time.Second
	// slowAfter is how long a client may take to read a batch before it can count as too slow.
	slowAfter = 10 * time.Second
	// turnBytes is how many bytes of events a stream encodes in one turn of the scheduler.
	turnBytes = 64 << 10
)

// errAccessChanged interrupts a batch that was selected with permissions that the client no longer has.
var errAccessChanged = errors.New("the token's permissions have changed")

// Stream keeps one client's copy up to date. One goroutine uses it.
type Stream struct {
	hub        *Hub
	access     dispatch.Access
	datacenter string
	selection  *selection
	queries    *queries // nil while the local state is the source

	resume   *ID        // the client's claim about its copy, until it is checked
	id       ID         // of the last event
	rights   acl.Rights // that the copy was selected with; nil: the copy is unknown
	sent     version    // that the copy was made from
	syncedAt time.Time  // of the last Sync event
}

// RequestError is an error in a Request.
type RequestError struct{ error }

// Open starts a stream, which the caller must close. It fails if an ordinary stale read with the same token would fail, and it
// counts as one read towards the rate limits.
func (h *Hub) Open(ctx context.Context, access dispatch.Access, req Request) (*Stream, error) {
	probe := &wire.ServiceSpecificRequest{Datacenter: req.Datacenter, ServiceName: "consul", QueryOptions: wire.QueryOptions{AllowStale: true}}
	if err := dispatch.Read(ctx, access, endpoint.HealthServiceNodes, probe, new(wire.IndexedCheckServiceNodes)); err != nil {
		return nil, err
	}
	selection, err := newSelection(ctx, req)
	if err != nil {
		return nil, RequestError{err}
	}
	return &Stream{hub: h, access: access, datacenter: req.Datacenter, selection: selection, resume: req.Resume}, nil
}

// Close stops the stream's queries.
func (s *Stream) Close() {
	if s.queries != nil {
		s.queries.stop()
		s.queries = nil
	}
}

// Next waits until there is something to report, and passes one batch of events to send. The last event is a Sync. Every call needs
// the same ctx. After an error, the stream must be closed.
func (s *Stream) Next(ctx context.Context, send func(Event) error) error {
	for ctx.Err() == nil {
		ws := memdb.NewWatchSet()
		latest, view, complete, err := s.read(ctx, ws)
		if err != nil {
			return err
		}
		rights, err := s.currentRights() // after the read, so that a write that follows a revocation is never sent
		if err != nil {
			return err
		}
		if complete {
			synced, err := s.advance(ctx, rights, latest, send)
			if errors.Is(err, errAccessChanged) {
				s.rights = nil
				continue
			}
			if synced || err != nil {
				return err
			}
		}
		s.wait(ctx, view, ws, rights)
	}
	return context.Cause(ctx)
}

// read returns the latest version from the local state, or else from blocking queries. The view is nil in the second case.
func (s *Stream) read(ctx context.Context, ws memdb.WatchSet) (latest version, view *viewSignals, complete bool, err error) {
	if s.datacenter == s.hub.datacenter {
		if latest, view = s.hub.history.latest(s.hub.invoker, ws); view != nil {
			s.Close()
			return latest, view, true, nil
		}
	}
	if s.queries == nil {
		s.queries = s.hub.startQueries(ctx, s.access, s.datacenter, s.selection.services)
	}
	latest, complete, err = s.queries.latest()
	return latest, nil, complete, err
}

// currentRights returns the permissions that this agent applies. In another datacenter, only its servers decide.
func (s *Stream) currentRights() (acl.Rights, error) {
	if s.datacenter != s.hub.datacenter {
		return acl.Everything, nil
	}
	rights := s.access.Rights()
	if u, ok := rights.(*acl.Unresolved); ok {
		return nil, u.Err
	}
	return rights, nil
}

// wait returns when the source or the permissions may have changed, or after pollInterval.
func (s *Stream) wait(ctx context.Context, view *viewSignals, ws memdb.WatchSet, rights acl.Rights) {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	if view == nil {
		select {
		case <-s.queries.changed:
		case <-ctx.Done():
		}
		return
	}
	ws.Add(view.abandoned)
	if grant, ok := rights.(*acl.Grant); ok {
		for _, changed := range grant.Changed {
			ws.Add(changed)
		}
	}
	_ = ws.WatchCtx(ctx) // the select also handles a timeout
	select {
	case <-view.next: // watches fire just before the new view is published
	case <-view.abandoned:
	case <-ctx.Done():
	}
}

// advance brings the client's copy to a version, and reports whether it has sent a batch.
func (s *Stream) advance(ctx context.Context, rights acl.Rights, to version, send func(Event) error) (synced bool, err error) {
	var changes []change
	var reset bool
	canceled := s.access.Share().Run(ctx, func() { changes, reset, err = s.compare(ctx, rights, to) })
	if err := cmp.Or(canceled, err); err != nil {
		return false, err
	}
	due := reset || to.status != s.sent.status || time.Since(s.syncedAt) >= heartbeat
	s.rights, s.sent, s.id.Index = rights, to, to.index
	if reset {
		s.id.Checksum = 0
		if err := send(Event{Reset, s.id, []byte("{}")}); err != nil {
			return false, err
		}
	}
	if changed, err := s.sendChanges(ctx, changes, send); err != nil || !changed && !due {
		return false, err
	}
	s.syncedAt = time.Now()
	status, _ := json.Marshal(to.status) // booleans cannot fail
	return true, send(Event{Sync, s.id, status})
}

// compare returns the changes that lead to a version, and whether the client must empty its copy first.
func (s *Stream) compare(ctx context.Context, rights acl.Rights, to version) (changes []change, reset bool, err error) {
	if s.resume != nil {
		if err := s.findCopy(ctx, rights, to); err != nil {
			return nil, false, err
		}
	}
	if s.rights == nil || !s.selection.sameAccess(s.rights, rights, s.sent.instances) {
		changes, err = s.selection.snapshot(ctx, rights, to.instances)
		return changes, true, err
	}
	changes, err = s.selection.diff(ctx, rights, s.sent.instances, to.instances)
	return changes, false, err
}

// findCopy looks for a version from which this request would make exactly the copy that the client has.
func (s *Stream) findCopy(ctx context.Context, rights acl.Rights, latest version) error {
	claim, candidates := *s.resume, []version{latest}
	if earlier, ok := s.hub.history.at(claim.Index); ok && s.queries == nil && earlier.serial != latest.serial {
		candidates = []version{earlier, latest}
	}
	s.resume = nil
	for _, v := range candidates {
		checksum, err := s.selection.checksum(ctx, rights, v.instances)
		if err != nil {
			return err
		}
		if checksum == claim.Checksum {
			s.rights, s.sent, s.id = rights, v, claim
			break
		}
	}
	return nil
}

// sendChanges sends an event for each change that the client can see, and reports whether there was one.
func (s *Stream) sendChanges(ctx context.Context, changes []change, send func(Event) error) (changed bool, err error) {
	began := time.Now()
	checked := began
	for len(changes) > 0 {
		var events []Event
		canceled := s.access.Share().Run(ctx, func() { events, changes, err = s.encodeSome(changes) })
		if err := cmp.Or(canceled, err); err != nil {
			return changed, err
		}
		for _, event := range events {
			if time.Since(checked) >= pollInterval {
				if err := s.checkReader(began); err != nil {
					return changed, err
				}
				checked = time.Now()
			}
			s.id, changed = event.ID, true
			if err := send(event); err != nil {
				return changed, err
			}
		}
	}
	return changed, nil
}

// encodeSome turns the first changes into about turnBytes of events, and returns the remaining changes.
func (s *Stream) encodeSome(changes []change) (events []Event, rest []change, err error) {
	id := s.id
	for size := 0; size < turnBytes && len(changes) > 0; changes = changes[1:] {
		c, event, delta := changes[0], Event{Type: Upsert}, uint64(0)
		if event.Data, delta, err = s.selection.encodeChange(c); err != nil {
			return nil, nil, err
		}
		if c.after == nil {
			event.Type = Remove
			event.Data, _ = json.Marshal(keyOf(c.before)) // strings cannot fail
		}
		if event.Data != nil {
			id.Checksum += delta
			event.ID = id
			events, size = append(events, event), size+len(event.Data)
		}
	}
	return events, changes, nil
}

// checkReader returns an error if a batch that began at some time must not continue.
func (s *Stream) checkReader(began time.Time) error {
	rights, err := s.currentRights()
	if err != nil {
		return err
	}
	if !s.selection.sameAccess(s.rights, rights, s.sent.instances) {
		return errAccessChanged
	}
	if s.queries != nil {
		_, _, err = s.queries.latest()
		return err
	}
	s.hub.history.latest(s.hub.invoker, nil)
	if time.Since(began) >= slowAfter && s.hub.history.evicted(s.sent) {
		return ErrTooSlow
	}
	return nil
}
