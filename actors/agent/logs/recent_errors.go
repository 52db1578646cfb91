package logs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// errorsRemembered is how long an actor's errors stay in the status after the last of them.
const errorsRemembered = 10 * time.Minute

// recentErrors summarizes the error lines of each actor, by its name.
type recentErrors map[string]statusrpc.LoggedErrors

// add counts an error line. It skips a line that names a cause, because the status shows that cause until it is repaired.
func (r recentErrors) add(e messages.LogEntry) {
	if stringField(e, "cause") != "" {
		return
	}
	actor := cmp.Or(stringField(e, "actor"), "agent")
	seen, known := r[actor]
	if !known || e.Time.Sub(seen.Last) >= errorsRemembered {
		seen = statusrpc.LoggedErrors{Actor: actor, Since: e.Time}
	}
	e.Logger = ""
	seen.Count, seen.Last, seen.Message = seen.Count+1, e.Time, string(logformat.AppendMessage(nil, errorFirst(e)))
	r[actor] = seen
}

// current forgets the expired errors, and returns the others with the latest first.
func (r recentErrors) current(now time.Time) []statusrpc.LoggedErrors {
	maps.DeleteFunc(r, func(_ string, seen statusrpc.LoggedErrors) bool { return now.Sub(seen.Last) >= errorsRemembered })
	return slices.SortedFunc(maps.Values(r), func(a, b statusrpc.LoggedErrors) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Actor, b.Actor))
	})
}

func stringField(e messages.LogEntry, name string) string {
	for _, f := range e.Fields {
		if logfield.Printed(f).Key == name {
			return f.String
		}
	}
	return ""
}

// errorFirst moves the field with the error to the front, because the status shortens the line.
func errorFirst(e messages.LogEntry) messages.LogEntry {
	i := slices.IndexFunc(e.Fields, func(f zapcore.Field) bool { return f.Key == "error" })
	if i > 0 {
		e.Fields = slices.Concat(e.Fields[i:i+1], e.Fields[:i], e.Fields[i+1:])
	}
	return e
}
