package ui

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// sessionsView is the list of sessions.
type sessionsView struct {
	List []*sessionRow
	More more
	Any  bool // there are sessions, although the search may find none
	Keys bool // the keys are known
}

// sessionRow is a session with the keys that it has locked.
type sessionRow struct {
	*wire.Session
	Keys    []string
	Unknown bool // the servers cannot list the locked keys
}

// Title returns the name of the session, or its ID.
func (s *sessionRow) Title() string { return cmp.Or(s.Name, s.ID) }

// Ends returns how long the session lives without a renewal; empty: for ever.
func (s *sessionRow) Ends() string {
	return span(s.Lease() * wire.SessionTTLMultiplier)
}

// span returns a duration without the units that are zero: 2h, not 2h0m0s. It is empty for 0.
func span(d time.Duration) string {
	if d == 0 {
		return ""
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Deletes reports that the end of the session deletes its keys.
func (s *sessionRow) Deletes() bool { return s.Behavior == wire.SessionKeysDelete }

// Seen identifies the keys that a user has been asked about.
func (s *sessionRow) Seen() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(strings.Join(s.Keys, "\n"))))
}

// sessions shows who holds which keys: the sessions with locks first.
func sessions(r *pageRequest) (any, error) {
	var all wire.Sessions
	if err := r.read(&all, "/v1/session/list", ""); err != nil {
		return nil, err
	}
	locked, err := r.locks()
	view, words := sessionsView{Any: len(all) > 0, Keys: err == nil}, r.search()
	var rows []*sessionRow
	for _, s := range all {
		if words.matches(slices.Concat([]string{s.Name, s.ID, s.Node}, s.CheckIDs(), locked[s.ID])...) {
			rows = append(rows, &sessionRow{Session: s, Keys: locked[s.ID]})
		}
	}
	slices.SortStableFunc(rows, func(a, b *sessionRow) int {
		return cmp.Or(cmp.Compare(min(1, len(b.Keys)), min(1, len(a.Keys))), cmp.Compare(a.Title(), b.Title()))
	})
	view.List, view.More = cut(r, rows)
	return view, nil
}

// locks returns the locked keys by session. Servers that run Consul cannot answer it.
func (r *pageRequest) locks() (map[string][]string, error) {
	var locks []struct{ Key, Session string }
	if err := r.read(&locks, "/v1/session/locks", ""); err != nil {
		return nil, err
	}
	keys := map[string][]string{}
	for _, l := range locks {
		keys[l.Session] = append(keys[l.Session], l.Key)
	}
	return keys, nil
}

// endingSession shows what the end of a session does, and asks.
func endingSession(r *pageRequest) (any, error) {
	var found wire.Sessions
	if err := r.read(&found, "/v1/session/info/", r.Part("id")); err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, &Problem{
			Status: http.StatusNotFound, Title: "This session no longer exists", Text: "Its locks were released, or you lack permission to read it.",
			Remedy: "See the other sessions in the menu.",
		}
	}
	locked, err := r.locks()
	if err != nil && !wire.IsUnknownMethod(err) {
		return nil, err
	}
	r.freeze()
	return &sessionRow{Session: found[0], Keys: locked[found[0].ID], Unknown: err != nil}, nil
}

// destroySession ends a session, unless it has locked other keys than those that the user was asked about.
func destroySession(r *pageRequest) (string, error) {
	view, err := endingSession(r)
	if err != nil {
		return "", err
	}
	s := view.(*sessionRow)
	if s.Seen() != r.http.PostFormValue("seen") {
		return "", &Problem{
			Status: http.StatusConflict, Title: "The session's locks have changed", Text: "Nothing was changed.",
			Remedy: "Review the keys below, and confirm again.",
		}
	}
	if err := r.write(http.MethodPut, nil, nil, "/v1/session/destroy/", s.ID); err != nil {
		return "", err
	}
	held := " It held " + count(len(s.Keys), "key") + "."
	if s.Unknown {
		held = ""
	}
	r.done("Destroyed the session " + s.Title() + "." + held)
	return r.Link("sessions"), nil
}
