package http

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/healthstream"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxStreamServices limits the services that a stream selects by name.
const maxStreamServices = 4096

// notInStreams lists the parameters of /v1/health/service that a stream rejects, because ignoring them would change its meaning.
var notInStreams = []string{"consistent", "max_stale", "merge-central-config", "near", "node-meta", "peer", "tag"}

// healthStream sends the health of many services as server-sent events. Consul has no such route.
func healthStream(r *request) (*answer, error) {
	req, err := healthStreamRequest(r)
	if err != nil {
		return nil, err
	}
	stream, err := r.api.healthStreams.Open(r.Context(), r.access(), req)
	if errors.As(err, new(healthstream.RequestError)) {
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	if err != nil {
		return nil, err
	}
	once := r.flag("once")
	return &answer{stream: func(http.ResponseWriter) { runHealthStream(r, stream, once) }}, nil
}

func healthStreamRequest(r *request) (healthstream.Request, error) {
	req := healthstream.Request{Datacenter: r.datacenter(), Health: healthFilter(r), Filter: r.param("filter")}
	req.Encode = instanceEncoder(r.api.cfg.TranslateWANAddrs && req.Datacenter != r.api.cfg.Facts.Datacenter)
	for name := range r.query {
		if slices.Contains(notInStreams, name) {
			return req, newError(http.StatusBadRequest, "a health stream does not support ?"+name+": use ?filter to select instances, or query /v1/health/service")
		}
	}
	for _, list := range r.query["service"] {
		req.Services = append(req.Services, strings.Split(list, ",")...)
	}
	switch {
	case slices.Contains(req.Services, ""):
		return req, newError(http.StatusBadRequest, "?service contains an empty name; omit the parameter to stream all services")
	case len(req.Services) > maxStreamServices:
		return req, newError(http.StatusBadRequest, fmt.Sprintf("?service lists more than %d names; omit the parameter to stream all services", maxStreamServices))
	}
	if text := cmp.Or(r.Header.Get("Last-Event-ID"), r.param("index")); text != "" { // EventSource reconnects with its first URL
		id, err := healthstream.ParseID(text)
		if err != nil {
			return req, newError(http.StatusBadRequest, err.Error())
		}
		req.Resume = &id
	}
	return req, r.checkTenancy(refuseTenancy)
}

// instanceEncoder returns a function that encodes an instance as /v1/health/service does.
func instanceEncoder(wanAddresses bool) func(wire.CheckServiceNode) ([]byte, error) {
	return func(n wire.CheckServiceNode) ([]byte, error) {
		if wanAddresses {
			n.Node, n.Service = new(*n.Node), new(*n.Service)
			translateInstances(wire.CheckServiceNodes{n})
		}
		return json.Marshal(new(render.Instance(n)))
	}
}

// streamEnd is the data of the event that ends a stream.
type streamEnd struct{ Reason, Error string }

// eventSourceShouldRetry reports whether an EventSource's request for a health stream has failed for a temporary reason. Such a client
// never reconnects after a status other than 200.
func eventSourceShouldRetry(r *request, e *httpError) bool {
	temporary := e.status >= http.StatusInternalServerError || e.status == http.StatusTooManyRequests && !wire.IsDenied(wire.RemoteError(e.text))
	return temporary && r.URL.Path == "/v1/health/stream" && r.Header.Get("Accept") == typeEventStream && !r.URL.Query().Has("once")
}

// respondStreamEnd responds with a stream that contains only an end event.
func (a *api) respondStreamEnd(w *writer, err error) {
	end := streamEnd{"error", shortened(err.Error())}
	if a.draining.Err() != nil {
		end.Reason = "leaving"
	}
	data, _ := json.Marshal(end) // strings cannot fail
	w.Header().Set("Content-Type", typeEventStream)
	w.Header().Set("Cache-Control", "no-store")
	a.writeBody(w, http.StatusOK, fmt.Appendf(nil, "event: end\ndata: %s\n\n", data))
}

// runHealthStream writes events until the client disconnects, the agent leaves or the stream fails.
func runHealthStream(r *request, stream *healthstream.Stream, once bool) {
	defer stream.Close()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(r.api.draining, cancel)()
	out := newEventWriter(r)
	defer out.close()

	send := func(e healthstream.Event) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return out.write(e.Type, e.ID.String(), e.Data)
	}
	var err error
	for err == nil {
		if err = stream.Next(ctx, send); err == nil {
			err = out.flush()
		}
		if once && err == nil {
			return
		}
	}
	reason := "error"
	switch {
	case r.api.draining.Err() != nil:
		reason, err = "leaving", messages.ErrLeaving
	case errors.Is(err, healthstream.ErrTooSlow):
		reason = "slow"
		limits.Count("health_stream_reader")
	case asHTTPError(err).status == http.StatusForbidden:
		reason = "denied"
	}
	if !r.out.started {
		r.api.respondError(r.out, r, err)
		return
	}
	data, _ := json.Marshal(streamEnd{reason, shortened(err.Error())}) // strings cannot fail
	_ = out.write("end", "", data)                                     // the client may be gone
}
