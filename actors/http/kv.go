package http

import (
	"maps"
	"net/http"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/kv: https://developer.hashicorp.com/consul/api-docs/kv.
var (
	kvGet = query[wire.KeyRequest, wire.IndexedDirEntries]{
		plainErrors: true, read: endpoint.KVGet, noConsistencyHeader: true, show: showEntries, encodingName: entriesEncoding,
		args: func(r *request, args *wire.KeyRequest) error {
			if r.pathSuffix == "" {
				return missing("key name")
			}
			args.AcceptsValue = !args.UseCache // ?cached keeps the reply for an outage
			return keyArgs(r, args)
		},
	}.handle

	kvRecurse = query[wire.KeyRequest, wire.IndexedDirEntries]{
		plainErrors: true, read: endpoint.KVList, noConsistencyHeader: true, args: keyArgs, show: showEntries, cacheable: true, encodingName: encodedAs("entries"),
	}.list()

	kvKeys = query[wire.KeyListRequest, wire.IndexedKeyList]{
		plainErrors: true, read: endpoint.KVListKeys, noConsistencyHeader: true, cacheable: true, encodingName: encodedAs("keys"),
		args: func(r *request, args *wire.KeyListRequest) error {
			args.Datacenter = r.datacenter()
			args.Prefix = r.pathSuffix
			args.Seperator = r.param("seperator") // the old spelling of the parameter
			if r.has("separator") {
				args.Seperator = r.param("separator")
			}
			return nil
		},
		show: func(r *request, reply *wire.IndexedKeyList) (*answer, error) {
			if len(reply.Keys) == 0 && r.pathSuffix != "" {
				return &answer{status: http.StatusNotFound}, nil
			}
			return listAnswer(reply, wire.HealthFilterNone), nil
		},
	}.list()

	kvPut = command[wire.KVSRequest, bool]{
		write: endpoint.KVApply,
		args: func(r *request, args *wire.KVSRequest) error {
			if err := putArgs(r, args); err != nil {
				return err
			}
			return r.validateKey(args.Op, args.DirEnt.Key)
		},
		show: func(args *wire.KVSRequest, changed *bool) *answer {
			if args.Op == wire.KVSet {
				return trueAnswer
			}
			return jsonAnswer(*changed)
		},
	}.handle

	kvDelete = command[wire.KVSRequest, bool]{
		write: endpoint.KVApply, args: deleteArgs,
		show: func(args *wire.KVSRequest, changed *bool) *answer {
			if args.Op == wire.KVDeleteCAS {
				return jsonAnswer(*changed)
			}
			return trueAnswer
		},
	}.handle
)

// kvRead answers GET: it lists keys, reads all or the changed entries below a prefix, or reads one entry.
func kvRead(r *request) (*answer, error) {
	switch {
	case r.has("since"):
		return kvChanges(r)
	case r.flag("keys"):
		return kvKeys(r)
	case r.flag("recurse"):
		return kvRecurse(r)
	default:
		return kvGet(r)
	}
}

func keyArgs(r *request, args *wire.KeyRequest) error {
	args.Datacenter = r.datacenter()
	args.Key = r.pathSuffix
	return nil
}

func showEntries(r *request, reply *wire.IndexedDirEntries) (*answer, error) {
	if len(reply.Entries) == 0 {
		return &answer{status: http.StatusNotFound}, nil
	}
	if reply.Trailer != nil { // such a reply is never shared
		reply.Entries[0].Value = reply.Trailer
	}
	if r.flag("raw") && !r.flag("recurse") {
		// A value may be a script, which a browser must not run. So it is sent as plain text, with
		// a sandbox policy.
		return &answer{
			raw:    &raw{contentType: "text/plain", bytes: reply.Entries[0].Value},
			header: http.Header{"Content-Security-Policy": {"sandbox"}},
		}, nil
	}
	return listAnswer(reply, wire.HealthFilterNone), nil
}

// entriesEncoding names the encoding that showEntries makes for one key.
func entriesEncoding(r *request) string {
	if r.flag("raw") {
		return "value"
	}
	return "entries"
}

func putArgs(r *request, args *wire.KVSRequest) error {
	if r.pathSuffix == "" {
		return missing("key name")
	}
	if err := r.atMostOneOf("cas", "acquire", "release"); err != nil {
		return err
	}
	args.Datacenter = r.datacenter()
	args.Op = wire.KVSet
	args.DirEnt.Key = r.pathSuffix
	args.DirEnt.Value = r.body
	if r.has("flags") {
		flags, err := strconv.ParseUint(r.param("flags"), 10, 64)
		if err != nil {
			return err
		}
		args.DirEnt.Flags = flags
	}
	switch {
	case r.has("cas"):
		args.Op = wire.KVCAS
		return r.casArgs(args)
	case r.has("acquire"):
		args.Op, args.DirEnt.Session = wire.KVLock, r.param("acquire")
	case r.has("release"):
		args.Op, args.DirEnt.Session = wire.KVUnlock, r.param("release")
	}
	return nil
}

func deleteArgs(r *request, args *wire.KVSRequest) error {
	if err := r.atMostOneOf("recurse", "cas"); err != nil {
		return err
	}
	args.Datacenter = r.datacenter()
	args.Op = wire.KVDelete
	args.DirEnt.Key = r.pathSuffix
	switch {
	case r.flag("recurse") && r.onlySlashes: // as in "/v1/kv/$UNSET/?recurse"
		return newError(http.StatusBadRequest,
			"the prefix has only slashes; use /v1/kv/?recurse to delete every key, or /v1/kv/%2F?recurse for the keys that begin with a slash")
	case r.flag("recurse"):
		args.Op = wire.KVDeleteTree
		return nil
	case r.pathSuffix == "":
		return missing("key name")
	case r.has("cas"):
		args.Op = wire.KVDeleteCAS
		return r.casArgs(args)
	}
	return nil
}

func (r *request) casArgs(args *wire.KVSRequest) error {
	index, err := strconv.ParseUint(r.param("cas"), 10, 64)
	args.DirEnt.ModifyIndex = index
	return err
}

// atMostOneOf returns an error if the request has more than one of the parameters. One that is
// false does not count.
func (r *request) atMostOneOf(names ...string) error {
	found := false
	for _, name := range names {
		if _, isFlag := flags[name]; !r.has(name) || isFlag && !r.flag(name) {
			continue
		}
		if found {
			params := maps.Clone(r.query)
			params.Del("token") // the error is also logged
			return newError(http.StatusBadRequest, "Conflicting flags: "+params.Encode()+"\n")
		}
		found = true
	}
	return nil
}
