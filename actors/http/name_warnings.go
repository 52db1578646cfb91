package http

import (
	"cmp"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages/wire"
)

// maxNameWarnings limits how many different warnings about names are logged.
const maxNameWarnings = 1024

// newNameWarnings returns a limiter that lets each warning about a name through once. A program
// that registers services of other machines repeats the registrations all the time.
func newNameWarnings() *throttle.Shared[string] {
	return throttle.Share(throttle.Lines[string]{Max: maxNameWarnings})
}

// warnAboutNames logs the names in a registration that DNS cannot look up, or that only some DNS
// clients accept. The local actor does the same for the services of this agent.
func (a *api) warnAboutNames(args *wire.RegisterRequest) {
	var warnings []string
	var id, name string
	if w := definition.NodeNameWarning(args.Node); w != "" {
		warnings = append(warnings, w)
	}
	if args.Service != nil {
		id, name = cmp.Or(args.Service.ID, args.Service.Service), args.Service.Service
		warnings = append(warnings, definition.NameWarnings(args.Service)...)
	}
	for _, w := range warnings {
		if _, ok := a.nameWarnings.Allow(w); ok {
			a.log.Warn(w, logfield.Node(args.Node), logfield.Service(id), logfield.ServiceName(name))
		}
	}
}
