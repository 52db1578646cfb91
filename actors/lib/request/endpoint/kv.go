package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/lockclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// KVGet returns a key.
var KVGet = Read[wire.KeyRequest, wire.IndexedDirEntries]{"KVS.Get", AnyDC, kvGet}

func kvGet(env *Env, args *wire.KeyRequest, reply *wire.IndexedDirEntries) error {
	if err := env.may(acl.KeyRead(args.Key)); err != nil {
		return err
	}
	idx, e := env.View.KVSGet(env.Watch, args.Key)
	reply.Index = idx
	if e == nil {
		env.noKeys(env.View.LastDeletion(args.Key))
		return ErrNotFound
	}
	reply.Entries = wire.DirEntries{e}
	return nil
}

// KVList returns the keys with a prefix and their values.
var KVList = Read[wire.KeyRequest, wire.IndexedDirEntries]{"KVS.List", AnyDC, kvList}

func kvList(env *Env, args *wire.KeyRequest, reply *wire.IndexedDirEntries) error {
	if err := env.may(acl.KeyList(args.Key)); err != nil {
		return err
	}
	reply.Index, reply.Entries = env.View.KVSList(env.Watch, args.Key)
	if len(reply.Entries) == 0 {
		env.noKeys(env.View.LastTreeDeletion(args.Key))
	}
	if !readsTree(env, args.Key) {
		reply.Entries = visible(env, &reply.QueryMeta, reply.Entries, func(a acl.Rights, e *wire.DirEntry) bool { return a.Allows(acl.KeyRead(e.Key)) })
	}
	return nil
}

// readsTree reports whether the caller may read every key with a prefix, so that no single key has to be checked.
func readsTree(env *Env, prefix string) bool {
	return env.allowsAll(acl.Right{Resource: acl.KeyResource, Access: acl.ReadPrefix, Name: prefix})
}

// KVListKeys returns the keys with a prefix, up to a separator.
var KVListKeys = Read[wire.KeyListRequest, wire.IndexedKeyList]{"KVS.ListKeys", AnyDC, kvListKeys}

func kvListKeys(env *Env, args *wire.KeyListRequest, reply *wire.IndexedKeyList) error {
	if err := env.may(acl.KeyList(args.Prefix)); err != nil {
		return err
	}
	separator, readsAll := args.Seperator, readsTree(env, args.Prefix)
	if !readsAll {
		separator = "" // rules apply to whole keys, not to the part before the separator
	}
	reply.Index, reply.Keys = env.View.KVSListKeys(env.Watch, args.Prefix, separator)
	if len(reply.Keys) == 0 {
		env.noKeys(env.View.LastTreeDeletion(args.Prefix))
	}
	if readsAll {
		return nil
	}
	reply.Keys = visible(env, &reply.QueryMeta, reply.Keys, func(a acl.Rights, key string) bool { return a.Allows(acl.KeyRead(key)) })
	if separator == args.Seperator {
		return nil
	}
	for i, key := range reply.Keys {
		if at := strings.Index(key[len(args.Prefix):], args.Seperator); at >= 0 {
			reply.Keys[i] = key[:len(args.Prefix)+at+len(args.Seperator)]
		}
	}
	reply.Keys = slices.Compact(reply.Keys)
	return nil
}

// KVApply changes keys. The reply is false if the index of a check-and-set, or a lock, has
// prevented the change.
var KVApply = Write[wire.KVSRequest, bool]{"KVS.Apply", AnyDC, wire.KVSRequestType, prepareKV, resultBool}

func prepareKV(env *Env, args *wire.KVSRequest, reply *bool) (bool, error) {
	*reply = false
	if err := checkKV(env, args.Op, &args.DirEnt); err != nil {
		return false, err
	}
	if err := checkNewKey(env, args.Op, args.DirEnt.Key); err != nil {
		return false, err
	}
	if args.Op == wire.KVSet && env.View.HasEntry(&args.DirEnt) {
		*reply = true
		return false, nil
	}
	if args.Op != wire.KVLock {
		return true, nil
	}
	if _, session := env.View.SessionGet(nil, args.DirEnt.Session); session == nil {
		return true, nil // the state rejects the entry with "invalid session", whether or not the lock is free
	}
	return !lockedByOther(env, &args.DirEnt) && (!inLockDelay(env, &args.DirEnt) || resumesLock(env, &args.DirEnt)), nil
}

// resumesLock reports whether a request comes from the former holder, which the lock delay protects.
func resumesLock(env *Env, e *wire.DirEntry) bool {
	_, stored := env.View.KVSGet(nil, e.Key)
	return stored != nil && lockclaim.Resumes(e.Value, stored.Value)
}

// lockedByOther reports whether another session holds the lock. The state checks that, too,
// when it applies the entry. But only Prepare can check the lock delay: an entry that is proposed
// while another session holds the lock could be applied after the end of that session.
func lockedByOther(env *Env, e *wire.DirEntry) bool {
	holder := env.View.LockHolder(e.Key)
	return holder != "" && holder != e.Session
}

// inLockDelay reports whether the lock delay of a key has not ended. The end of a session has
// released the lock, and the former holder may not have noticed it yet.
func inLockDelay(env *Env, e *wire.DirEntry) bool { return env.View.LockDelay(e.Key).After(env.Now) }

// checkKV returns an error if an operation on a key is invalid, or if the caller may not
// execute it.
func checkKV(env *Env, op wire.KVOp, e *wire.DirEntry) error {
	if e.Key == "" && op != wire.KVDeleteTree {
		return errors.New("Must provide key")
	}
	switch op {
	case wire.KVDeleteTree:
		return env.may(acl.KeyWritePrefix(e.Key))
	case wire.KVGet, wire.KVGetOrEmpty, wire.KVGetTree:
		return nil // the results are filtered
	case wire.KVCheckSession, wire.KVCheckIndex:
		return env.may(acl.KeyRead(e.Key))
	case wire.KVCheckNotExists, wire.KVSet, wire.KVDelete, wire.KVDeleteCAS, wire.KVCAS, wire.KVLock, wire.KVUnlock:
		return env.may(acl.KeyWrite(e.Key))
	default:
		return fmt.Errorf("unknown KV operation: %s", op)
	}
}
