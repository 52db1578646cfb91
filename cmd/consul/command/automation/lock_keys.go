package automation

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/lockclaim"
)

// lockKeys stores a lock or a semaphore in the official client's format, so that Consul's contenders can take part. Both use the same
// key, and therefore reject each other.
type lockKeys interface {
	read(q *api.QueryOptions) (lockState, error)
	// acquire adds a session to the holders, in place of the one that its claim resumes. It returns false if the state has changed, or
	// a lock delay is in effect.
	acquire(ctx context.Context, s lockState, claim lockclaim.Claim) (bool, error)
	// release removes a session from the holders, and deletes the unused keys. It returns false if the state has changed.
	release(ctx context.Context, s lockState, session string) (bool, error)
}

// lockState is the result of reading a lock's keys.
type lockState struct {
	index    uint64 // for the next blocking query
	modified uint64 // the lock key's index, or 0 if it does not exist
	conflict error  // the key is used in another way

	active      []string // the holders' sessions
	claimed     []string // the active sessions with a claim; their holders destroy them once the command has stopped
	invalidated []string // former holders that have not released the lock; only the lock delay protects them
}

func (s lockState) lists(session string) bool {
	return slices.Contains(s.active, session) || slices.Contains(s.invalidated, session)
}

// addHolder adds the session that has locked a key.
func (s *lockState) addHolder(pair *api.KVPair) {
	s.active = append(s.active, pair.Session)
	if lockclaim.Parse(pair.Value).Session == pair.Session {
		s.claimed = append(s.claimed, pair.Session)
	}
}

func writing(ctx context.Context) *api.WriteOptions { return new(api.WriteOptions).WithContext(ctx) }

// mutex is a lock for one holder, whose session locks the key.
type mutex struct {
	kv  *api.KV
	key string
}

func (m mutex) read(q *api.QueryOptions) (s lockState, err error) {
	pair, meta, err := m.kv.Get(m.key, q)
	if err != nil {
		return s, err
	}
	if s.index = meta.LastIndex; pair == nil {
		return s, nil
	}
	if s.modified = pair.ModifyIndex; pair.Flags != api.LockFlagValue {
		s.conflict = api.ErrLockConflict
	}
	if pair.Session != "" {
		s.addHolder(pair)
	} else if former := lockclaim.Parse(pair.Value).Session; former != "" {
		s.invalidated = []string{former}
	}
	return s, nil
}

func (m mutex) acquire(ctx context.Context, _ lockState, claim lockclaim.Claim) (bool, error) {
	ok, _, err := m.kv.Acquire(&api.KVPair{Key: m.key, Flags: api.LockFlagValue, Session: claim.Session, Value: claim.Encode()}, writing(ctx))
	return ok, err
}

func (m mutex) release(ctx context.Context, s lockState, session string) (bool, error) {
	if !s.lists(session) {
		return true, nil
	}
	ok, _, err := m.kv.DeleteCAS(&api.KVPair{Key: m.key, ModifyIndex: s.modified}, writing(ctx))
	return ok, err
}

// semaphore is a lock for several holders. The lock key lists their sessions, each of which locks a contender key with its ID.
type semaphore struct {
	kv    *api.KV
	dir   string // the prefix of all keys
	limit int
}

// semaphoreValue is the value of a semaphore's lock key.
type semaphoreValue struct {
	Limit   int
	Holders map[string]bool
}

func (m semaphore) key() string { return m.dir + api.DefaultSemaphoreKey }

func (m semaphore) read(q *api.QueryOptions) (s lockState, err error) {
	pairs, meta, err := m.kv.List(m.dir, q)
	if err != nil {
		return s, err
	}
	s.index = meta.LastIndex
	value, locked := semaphoreValue{Limit: m.limit}, map[string]*api.KVPair{}
	for _, pair := range pairs {
		if pair.Key != m.key() {
			locked[pair.Session] = pair
			continue
		}
		if s.modified = pair.ModifyIndex; pair.Flags != api.SemaphoreFlagValue || pair.Value != nil && json.Unmarshal(pair.Value, &value) != nil {
			s.conflict = api.ErrSemaphoreConflict
		}
	}
	if value.Limit != m.limit {
		s.conflict = fmt.Errorf("semaphore limit conflict (lock: %d, local: %d); use the same -n as the other contenders", value.Limit, m.limit)
	}
	for session := range value.Holders {
		if pair := locked[session]; pair != nil {
			s.addHolder(pair)
		} else {
			s.invalidated = append(s.invalidated, session)
		}
	}
	slices.Sort(s.active)
	return s, nil
}

func (m semaphore) acquire(ctx context.Context, s lockState, claim lockclaim.Claim) (bool, error) {
	holders := append(slices.Clone(s.active), claim.Session)
	for _, former := range s.invalidated {
		if former == claim.Resumes {
			continue
		}
		if delayed, err := m.inLockDelay(ctx, former, claim.Session); err != nil {
			return false, err
		} else if delayed {
			holders = append(holders, former)
		}
	}
	if len(holders) > m.limit {
		return false, nil
	}
	if ok, err := m.lockContender(ctx, claim.Session, claim); !ok {
		return false, err
	}
	return m.write(ctx, s, holders)
}

// inLockDelay reports whether a former holder may still be running. A semaphore's slot has no lock delay, but the holder's contender
// key has one, which an attempt to lock that key reveals.
func (m semaphore) inLockDelay(ctx context.Context, former, session string) (bool, error) {
	ok, err := m.lockContender(ctx, former, lockclaim.Claim{Session: session})
	if ok {
		_, err = m.kv.Delete(m.dir+former, writing(ctx))
	}
	return !ok, err
}

func (m semaphore) lockContender(ctx context.Context, name string, claim lockclaim.Claim) (bool, error) {
	ok, _, err := m.kv.Acquire(&api.KVPair{Key: m.dir + name, Flags: api.SemaphoreFlagValue, Session: claim.Session, Value: claim.Encode()}, writing(ctx))
	return ok, err
}

// release leaves the contender key, which is deleted with the session.
func (m semaphore) release(ctx context.Context, s lockState, session string) (bool, error) {
	if !s.lists(session) {
		return true, nil
	}
	return m.write(ctx, s, slices.DeleteFunc(slices.Concat(s.active, s.invalidated), func(id string) bool { return id == session }))
}

// write replaces the holders, unless the state has changed.
func (m semaphore) write(ctx context.Context, s lockState, holders []string) (ok bool, err error) {
	pair := &api.KVPair{Key: m.key(), Flags: api.SemaphoreFlagValue, ModifyIndex: s.modified}
	if len(holders) == 0 {
		ok, _, err = m.kv.DeleteCAS(pair, writing(ctx))
		return ok, err
	}
	value := semaphoreValue{Limit: m.limit, Holders: map[string]bool{}}
	for _, session := range holders {
		value.Holders[session] = true
	}
	if pair.Value, err = json.Marshal(value); err == nil {
		ok, _, err = m.kv.CAS(pair, writing(ctx))
	}
	return ok, err
}
