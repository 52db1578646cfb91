package work

import (
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

var extensionID = extensions.NextExtensionID()

// registry holds the groups of one actor system. An actor finds its group by its address, so no wiring can omit it.
type registry struct {
	mu     sync.Mutex
	groups map[owner]*Group
}

// owner is the start of an address: a supervisor, and one of its direct children.
type owner struct{ supervisor, actor string }

// ExtensionID implements extensions.Extension.
func (*registry) ExtensionID() extensions.ExtensionID { return extensionID }

// Enable prepares a new actor system for Of and At.
func Enable(sys *actor.ActorSystem) { sys.Extensions.Register(&registry{groups: map[owner]*Group{}}) }

// Of returns the group of the running actor.
func Of(ctx actor.Context) *Group { return At(ctx.ActorSystem(), ctx.Self()) }

// At returns the group of the actor at an address.
func At(sys *actor.ActorSystem, pid *actor.PID) *Group {
	r, ok := sys.Extensions.Get(extensionID).(*registry)
	if !ok {
		panic("work.Enable was not called for this actor system")
	}
	supervisor, rest, _ := strings.Cut(pid.Id, "/")
	name, _, _ := strings.Cut(rest, "/")
	key := owner{supervisor, name}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.groups[key] == nil {
		r.groups[key] = newGroup()
	}
	return r.groups[key]
}
