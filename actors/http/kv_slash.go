package http

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/actors/lib/memory"
	"github.com/actor-consul/consul/messages/wire"
)

// hasExtraSlash reports whether the key begins with an unescaped slash. A client that escapes it means that exact key.
func hasExtraSlash(r *request) bool {
	if !strings.HasPrefix(r.pathSuffix, "/") {
		return false
	}
	_, key, _ := strings.Cut(r.URL.EscapedPath(), "/kv/")
	return strings.HasPrefix(key, "/")
}

// kvReadWithSlash serves a read such as /v1/kv//app. Consul redirects it to /v1/kv/app, but here a key can begin with a slash. So the
// read is redirected only if its client sees no such key, and it would find something there. Unlike a rewrite, a redirect cannot bypass
// http_config.block_endpoints.
func kvReadWithSlash(r *request) (*answer, error) {
	var opts wire.QueryOptions
	err := errors.Join(r.consistencyParams(&opts), r.blockingParams(&opts))
	if err != nil {
		return kvReadExact(r) // it reports the invalid parameter
	}
	exact := keyLookup{name: r.pathSuffix, prefix: r.flag("keys") || r.flag("recurse"), opts: opts}
	found, err := exact.bothNames(r)
	switch {
	case err != nil:
		return nil, err
	case found.withSlash:
		return kvReadUnshared(r)
	case found.trimmed:
		return redirectWithoutSlash(r), nil
	}
	if opts.MinQueryIndex > 0 {
		err = exact.awaitEitherName(r)
		if err != nil {
			return nil, err
		}
	}
	return kvReadUndecided(r, exact)
}

// kvReadUndecided responds, without blocking, to a read that has found nothing under either name. An empty response gets an index that
// covers both names, so that the client's next request blocks. The names are checked after the read, so the index covers no unseen key.
func kvReadUndecided(r *request, exact keyLookup) (*answer, error) {
	defer func(query url.Values) { r.query = query }(r.query)
	r.query = maps.Clone(r.query)
	r.query.Del("index")
	response, readErr := kvReadUnshared(r)
	found, err := exact.bothNames(r)
	switch {
	case err != nil:
		return nil, err
	case found.withSlash:
	case found.trimmed:
		return redirectWithoutSlash(r), nil
	case readErr == nil:
		response.meta.Index = max(response.meta.Index, found.trimmedIndex)
	}
	return response, readErr
}

// kvReadUnshared is kvReadExact with a response that is not reused for repeated requests: it does not watch the keys without the slash.
func kvReadUnshared(r *request) (*answer, error) {
	response, err := kvReadExact(r)
	if err == nil {
		response.same = nil
	}
	return response, err
}

func redirectWithoutSlash(r *request) *answer {
	to := url.URL{Path: r.route.path + strings.TrimLeft(r.pathSuffix, "/"), RawQuery: r.URL.RawQuery}
	return &answer{status: http.StatusTemporaryRedirect, header: http.Header{"Location": {to.String()}}}
}

// keyLookup checks whether a request's client sees a key, or any key with a prefix.
type keyLookup struct {
	name   string
	prefix bool
	opts   wire.QueryOptions
}

// slashKeys says which keys the client sees.
type slashKeys struct {
	withSlash    bool // any key that begins with a slash
	trimmed      bool // the requested keys, without their slash; also if it may read only those
	trimmedIndex uint64
}

func (l keyLookup) withoutSlash() keyLookup {
	l.name = strings.TrimLeft(l.name, "/")
	return l
}

// bothNames looks for keys without and with the slash. It does not block.
func (l keyLookup) bothNames(r *request) (found slashKeys, err error) {
	l.opts.MinQueryIndex = 0
	found.trimmed, found.trimmedIndex, err = l.withoutSlash().run(r.Context(), r)
	if ignoreDenial(err) != nil {
		return found, err
	}
	mayReadTrimmed := err == nil
	found.withSlash, _, err = l.run(r.Context(), r)
	found.trimmed = found.trimmed || mayReadTrimmed && err != nil
	if ignoreDenial(err) == nil && !found.withSlash { // the client may be denied the list of "/"
		found.withSlash, _, err = keyLookup{name: "/", prefix: true, opts: l.opts}.run(r.Context(), r)
	}
	return found, ignoreDenial(err)
}

// awaitEitherName blocks until the keys change under either name, the wait time is over, or the listener drains.
func (l keyLookup) awaitEitherName(r *request) error {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(r.api.draining, cancel)()
	wait := func(ctx context.Context, l keyLookup, r *request) error {
		_, _, err := l.run(ctx, r)
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	// A request's memory account and fair share belong to one goroutine.
	second := &request{Request: r.Request, api: r.api, query: r.query, address: r.address}
	second.memory = second.openAccount()
	secondErr := make(chan error, 1)
	go func() {
		defer second.memory.Close()
		err := wait(memory.With(ctx, &second.memory), l.withoutSlash(), second)
		if err == nil || ignoreDenial(err) != nil {
			cancel()
		}
		secondErr <- ignoreDenial(err)
	}()
	err := wait(ctx, l, r)
	cancel()
	return cmp.Or(<-secondErr, ignoreDenial(err))
}

func (l keyLookup) run(ctx context.Context, r *request) (found bool, index uint64, err error) {
	switch {
	case l.prefix:
		var reply wire.IndexedKeyList
		args := &wire.KeyListRequest{Datacenter: r.datacenter(), Prefix: l.name, Seperator: "/", QueryOptions: l.opts}
		err = dispatch.Read(ctx, r.access(), endpoint.KVListKeys, args, &reply)
		return len(reply.Keys) > 0, reply.Index, err
	case l.name == "":
		return false, 0, wire.ErrPermissionDenied // no client can read a key without a name
	}
	var reply wire.IndexedDirEntries
	err = dispatch.Read(ctx, r.access(), endpoint.KVGet, &wire.KeyRequest{Datacenter: r.datacenter(), Key: l.name, QueryOptions: l.opts}, &reply)
	return len(reply.Entries) > 0, reply.Index, err
}

// ignoreDenial returns nil if err only says that the client may not read the keys.
func ignoreDenial(err error) error {
	if errors.Is(err, wire.ErrPermissionDenied) && !errors.Is(err, endpoint.ErrTokenUnchecked) {
		return nil
	}
	return err
}
