package http

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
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
	trimmed, moved := strings.TrimLeft(r.pathSuffix, "/"), false
	list := r.flag("keys") || r.flag("recurse")
	stored, err := findsKeys(r, r.pathSuffix, list) // the client may be denied the list of "/"
	if err == nil && !stored {
		stored, err = findsKeys(r, "/", true)
	}
	if err == nil && !stored {
		moved, err = findsKeys(r, trimmed, list)
	}
	if err != nil {
		return nil, err
	}
	if moved {
		to := url.URL{Path: r.route.path + trimmed, RawQuery: r.URL.RawQuery}
		return &answer{status: http.StatusTemporaryRedirect, header: http.Header{"Location": {to.String()}}}, nil
	}
	response, err := kvReadExact(r)
	if err == nil {
		response.same = nil // it does not watch the keys without the slash
	}
	return response, err
}

// findsKeys reports whether the request would return any key to its client if it asked for this key or prefix. It does not block.
func findsKeys(r *request, name string, prefix bool) (bool, error) {
	var opts wire.QueryOptions
	err := r.consistencyParams(&opts)
	if err != nil {
		return false, err
	}
	var list wire.IndexedKeyList
	var single wire.IndexedDirEntries
	if prefix {
		args := &wire.KeyListRequest{Datacenter: r.datacenter(), Prefix: name, Seperator: "/", QueryOptions: opts}
		err = dispatch.Read(r.Context(), r.access(), endpoint.KVListKeys, args, &list)
	} else if name != "" {
		args := &wire.KeyRequest{Datacenter: r.datacenter(), Key: name, QueryOptions: opts}
		err = dispatch.Read(r.Context(), r.access(), endpoint.KVGet, args, &single)
	}
	if errors.Is(err, wire.ErrPermissionDenied) && !errors.Is(err, endpoint.ErrTokenUnchecked) {
		return false, nil
	}
	return len(list.Keys)+len(single.Entries) > 0, err
}
