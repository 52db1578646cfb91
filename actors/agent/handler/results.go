package handler

import (
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

// resultFilter passes the results of a watch's successive plans to one handler. Each plan starts with the current result, which the
// handler may already have received.
type resultFilter struct {
	handler watch.HandlerFunc

	delivered bool // index and result are set
	index     uint64
	result    any
	resumed   bool // the next result is a new plan's first
}

// resume records that a new plan starts.
func (f *resultFilter) resume() { f.resumed = f.delivered }

func (f *resultFilter) deliver(index uint64, result any) {
	changed := true
	if f.resumed {
		result, changed = f.unseen(result)
	}
	f.resumed = false
	if changed {
		f.delivered, f.index, f.result = true, index, result
		f.handler(index, result)
	}
}

// unseen returns the handler's input for a new plan's first result, and whether it contains anything new.
func (f *resultFilter) unseen(result any) (any, bool) {
	events, ok := result.([]*api.UserEvent)
	if !ok {
		return result, !reflect.DeepEqual(result, f.result)
	}
	last := slices.IndexFunc(events, func(e *api.UserEvent) bool { return new(api.Event).IDToIndex(e.ID) == f.index })
	events = events[last+1:]
	return events, len(events) > 0
}
