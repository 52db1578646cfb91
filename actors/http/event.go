package http

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"strconv"
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/event: https://developer.hashicorp.com/consul/api-docs/event.

// maxEventWait limits how long a request waits for new events.
const maxEventWait = 10 * time.Minute

// eventFire fires a user event in a datacenter. The body is its payload.
func eventFire(r *request) (*answer, error) {
	if r.pathSuffix == "" {
		return nil, missing("name")
	}
	e := messages.UserEvent{
		Name: r.pathSuffix, NodeFilter: r.param("node"), ServiceFilter: r.param("service"), TagFilter: r.param("tag"),
	}
	if len(r.body) > 0 {
		e.Payload = r.body
	}
	fired, err := ask.Do(r.Context(), r.api.cfg.Event, &messages.FireEvent{Event: e, Datacenter: r.datacenter(), Token: secret.Text(r.secret())})
	if err != nil {
		return nil, err
	}
	return jsonAnswer(fired), nil
}

// eventWrite returns the right to fire an event here. For another datacenter, the servers there decide.
func eventWrite(r *request) acl.Right {
	if r.datacenter() != r.api.cfg.Facts.Datacenter {
		return acl.Anyone
	}
	return acl.EventWrite(r.pathSuffix)
}

// eventList answers with the newest events. If their index equals ?index, it first waits for a
// new event.
func eventList(r *request) (*answer, error) {
	var opts wire.QueryOptions
	if err := r.blockingParams(&opts); err != nil {
		return nil, err
	}
	wait := opts.MaxQueryTime
	if wait <= 0 {
		wait = maxEventWait
	}
	deadline, name := time.Now().Add(min(wait, maxEventWait)), r.param("name")
	for {
		view := r.api.cfg.Events.Load()
		if view == nil {
			return nil, messages.ErrUnavailable
		}
		visible, err := r.filter()
		if err != nil {
			return nil, err
		}
		shown, newest := &render.Joined[messages.UserEvent]{Brackets: "[]", Total: len(view.Events), Cache: &r.api.events}, ""
		for _, e := range view.Events {
			if (name == "" || e.Name == name) && visible.shows(acl.EventRead(e.Name)) {
				shown.Add(e.ID, e, sameEvent)
				newest = e.ID
			}
		}
		index := eventIndex(newest)
		ans := jsonAnswer(shown)
		ans.header = http.Header{"X-Consul-Index": {strconv.FormatUint(index, 10)}}
		if index != opts.MinQueryIndex { // the index of a newer event may be lower, so compare for equality
			return ans, nil
		}
		select {
		case <-view.Changed:
		case <-time.After(time.Until(deadline)):
			return ans, nil
		case <-r.api.draining.Done():
			return ans, nil
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
}

// sameEvent compares all fields, because the sender of an event chooses its ID. reflect.DeepEqual would double the cost of a list.
func sameEvent(a, b messages.UserEvent) bool {
	return a.ID == b.ID && a.Name == b.Name && bytes.Equal(a.Payload, b.Payload) && (a.Payload == nil) == (b.Payload == nil) &&
		a.NodeFilter == b.NodeFilter && a.ServiceFilter == b.ServiceFilter && a.TagFilter == b.TagFilter && a.Version == b.Version && a.LTime == b.LTime
}

// eventIndex returns the index for a list of events: the two halves of the ID of the newest
// event, XORed, as in Consul's client. It is never 0, because a request with index 0 does not
// wait.
func eventIndex(newestID string) uint64 {
	id, err := uuid.ParseUUID(newestID)
	if err != nil {
		return 1
	}
	return max(binary.BigEndian.Uint64(id[:8])^binary.BigEndian.Uint64(id[8:]), 1)
}
