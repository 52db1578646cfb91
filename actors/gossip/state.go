package gossip

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// announcedMembers has the members of the pool as the subscribers know them.
//
// Serf sends its events in order, but drops them when more than a thousand are waiting.
// An event may also be older than Serf's member list. So events give the order of the
// changes, and diff finds the changes without an event. After both, subscribers know
// exactly what the published view shows.
type announcedMembers map[string]messages.Member

// apply records an event and returns the members for which it is a change.
func (a announcedMembers) apply(change messages.MembershipChange, members []messages.Member) []messages.Member {
	var changed []messages.Member
	for _, m := range members {
		old, known := a[m.Name]
		switch change {
		case messages.Reaped:
			if !known {
				continue
			}
			delete(a, m.Name)
		case messages.Updated:
			if !known || sameButStatus(old, m) {
				continue
			}
			a[m.Name] = m
		default:
			if known && announcedStatus(old.Status) == announcedStatus(m.Status) {
				continue // diff finds a change of address or tags
			}
			a[m.Name] = m
		}
		changed = append(changed, m)
	}
	return changed
}

// diff compares the announced members with those that Serf has now. It returns the
// changes without an event, sorted by name.
func (a announcedMembers) diff(now []messages.Member) []*messages.MembersChanged {
	var changes []*messages.MembersChanged
	add := func(change messages.MembershipChange, m messages.Member) {
		changes = append(changes, &messages.MembersChanged{Change: change, Members: []messages.Member{m}})
	}
	here := make(map[string]bool, len(now))
	for _, m := range now {
		here[m.Name] = true
		old, known := a[m.Name]
		switch {
		case !known || announcedStatus(old.Status) != announcedStatus(m.Status):
			if change, ok := changeOfStatus(m.Status); ok {
				add(change, m)
				a[m.Name] = m
			}
		// Subscribers may have seen "leaving" in the view, and Serf has no event for its refutation.
		case !sameButStatus(old, m), old.Status == messages.MemberLeaving && m.Status == messages.MemberAlive:
			add(messages.Updated, m)
			a[m.Name] = m
		case m.Status == messages.MemberLeaving:
			a[m.Name] = m
		}
	}
	gone := slices.DeleteFunc(slices.AppendSeq(make([]string, 0, len(a)), maps.Keys(a)), func(name string) bool { return here[name] })
	slices.Sort(gone)
	for _, name := range gone {
		add(messages.Reaped, a[name])
		delete(a, name)
	}
	return changes
}

// announcedStatus is the status that subscribers see. They learn that a member has
// left, but not that it is leaving.
func announcedStatus(s messages.MemberStatus) messages.MemberStatus {
	if s == messages.MemberLeaving {
		return messages.MemberAlive
	}
	return s
}

// changeOfStatus returns the change that subscribers get for a member with a new status.
func changeOfStatus(s messages.MemberStatus) (messages.MembershipChange, bool) {
	switch s {
	case messages.MemberAlive, messages.MemberLeaving:
		return messages.Joined, true
	case messages.MemberLeft:
		return messages.Left, true
	case messages.MemberFailed:
		return messages.Failed, true
	default:
		return "", false
	}
}

// sameButStatus reports whether a and b are equal except for their status.
func sameButStatus(a, b messages.Member) bool {
	sameMap := reflect.ValueOf(a.Tags).Pointer() == reflect.ValueOf(b.Tags).Pointer() // Serf keeps the map until the tags change
	return a.Addr == b.Addr && a.Port == b.Port && (sameMap || maps.Equal(a.Tags, b.Tags))
}

// sortByName sorts members as a view has them.
func sortByName(members []messages.Member) {
	slices.SortFunc(members, func(a, b messages.Member) int { return cmp.Compare(a.Name, b.Name) })
}

// othersAlive returns the members that are alive, without the one named self.
func othersAlive(members []messages.Member, self string) []messages.Member {
	var others []messages.Member
	for _, m := range members {
		if m.Name != self && m.Status == messages.MemberAlive {
			others = append(others, m)
		}
	}
	return others
}

// mergeChanges merges changes of the same kind that follow each other. Subscribers look at the whole pool for each message, and
// an agent that joins learns of all members at once.
func mergeChanges(changes []*messages.MembersChanged) (merged []*messages.MembersChanged) {
	for _, c := range changes {
		if n := len(merged); n > 0 && merged[n-1].Change == c.Change {
			merged[n-1].Members = append(merged[n-1].Members, c.Members...)
		} else {
			merged = append(merged, c)
		}
	}
	return merged
}
