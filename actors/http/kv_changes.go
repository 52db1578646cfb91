package http

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/messages/wire"
)

// maxChangesWait keeps an idle watcher's cursor younger than the tombstones, which last 15 minutes. A request that times out returns a
// cursor from its start, which must last through the next request.
const maxChangesWait = 5 * time.Minute

var kvChangesQuery = query[wire.KeyChangesRequest, wire.IndexedKeyChanges]{
	plainErrors: true, read: endpoint.KVChanges, args: keyChangesArgs,
	show: func(_ *request, reply *wire.IndexedKeyChanges) (*answer, error) {
		c := reply.Changes
		c.DeletedPrefixes, c.Deleted, c.Entries = orEmpty(c.DeletedPrefixes), orEmpty(c.Deleted), orEmpty(render.MapItems(c.Entries, render.Entry))
		return jsonAnswer(c), nil
	},
}

// kvChanges serves a recursive read with ?since.
func kvChanges(r *request) (*answer, error) {
	response, err := kvChangesQuery.handle(r)
	if wire.IsUnknownMethod(err) {
		return nil, newError(http.StatusNotImplemented, "A server runs HashiCorp Consul, and cannot list changes: upgrade all servers, or read the whole prefix")
	}
	return response, err
}

func keyChangesArgs(r *request, args *wire.KeyChangesRequest) error {
	if !r.flag("recurse") || r.flag("keys") {
		return newError(http.StatusBadRequest, "?since needs ?recurse, and cannot be used with ?keys")
	}
	args.Datacenter, args.Prefix, args.Since = r.datacenter(), r.pathSuffix, r.param("since")
	cursor, err := endpoint.ParseKeyCursor(args.Since)
	if err != nil {
		return newError(http.StatusBadRequest, err.Error())
	}
	if r.has("limit") {
		args.Limit, err = strconv.Atoi(r.param("limit"))
		if err != nil || args.Limit < 1 {
			return newError(http.StatusBadRequest, fmt.Sprintf("Invalid limit %q: use a positive number of keys", r.param("limit")))
		}
	}
	if args.MaxQueryTime > 0 || args.MinQueryIndex > 0 {
		args.MinQueryIndex, args.MaxQueryTime = cursor.Index, min(cmp.Or(args.MaxQueryTime, maxChangesWait), maxChangesWait)
	}
	return nil
}
