package endpoint

import (
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// maxChangedKeys is how many keys the history of a prefix names.
const maxChangedKeys = 200

// ErrValuesNotKept rejects a request for previous values that the server has discarded. If the response only omitted them, a client would
// take them for empty values, and might restore one.
var ErrValuesNotKept = wire.NewError("previous values are not kept")

// KVHistory returns the last versions of a key, or the last changes below a prefix. Consul has no such method.
//
// Earlier values take the right to write the key: a secret that was replaced is not for everybody who may read the new one.
var KVHistory = Read[wire.KeyHistoryRequest, wire.KeyHistory]{"KVS.History", AnyDC, kvHistory}

func kvHistory(env *Env, args *wire.KeyHistoryRequest, reply *wire.KeyHistory) error {
	var err error
	if args.Recurse {
		err = changedKeys(env, args.Key, reply)
	} else {
		err = keyVersions(env, args, reply)
	}
	reply.Index = 1
	for i := range reply.Versions {
		v := &reply.Versions[i]
		reply.Index = max(reply.Index, v.Index)
		if !args.Values || args.Recurse {
			v.Value = nil
		}
		if v.Author != nil && !env.allows(acl.ACLRead) {
			v.Author = nil
		}
	}
	return err
}

func keyVersions(env *Env, args *wire.KeyHistoryRequest, reply *wire.KeyHistory) error {
	right := acl.KeyRead(args.Key)
	if args.Values {
		right = acl.KeyWrite(args.Key)
	}
	if err := env.may(right); err != nil {
		return err
	}
	if args.Values && !env.View.KeepsValues(args.Key) {
		return fmt.Errorf("%w for %.200q: omit the values parameter to get times and authors. To keep values from now on, "+
			"add a prefix of the key to limits.kv_history_prefixes on every server, and restart them", ErrValuesNotKept, args.Key)
	}
	reply.Versions = env.View.KeyVersions(env.Watch, args.Key)
	return nil
}

func changedKeys(env *Env, prefix string, reply *wire.KeyHistory) error {
	if err := env.may(acl.KeyList(prefix)); err != nil {
		return err
	}
	for v := range env.View.ChangedKeys(env.Watch, prefix) {
		if !env.allows(acl.KeyRead(v.Key)) {
			env.noteFiltered(&reply.QueryMeta, 1)
			continue
		}
		if reply.Versions = append(reply.Versions, v); len(reply.Versions) == maxChangedKeys {
			break
		}
	}
	return nil
}
