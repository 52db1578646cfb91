package mesh

import (
	"reflect"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// An intention with a wildcard destination changes every proxy's snapshot, so this path is kept as cheap as possible.

// withIntentions returns a copy of a snapshot with new intentions. It returns nil if a result for dep could affect anything else.
func withIntentions(last *proxy.Snapshot, dep dependency, value any) *proxy.Snapshot {
	to, ok := dep.(intentionsTo)
	intentions, _ := value.(*proxy.Intentions)
	if !ok || intentions == nil || last == nil || last.Service.Kind != wire.ServiceKindConnectProxy || last.Inbound[0].Service != to.service {
		return nil
	}
	next, in := *last, *last.Inbound[0]
	in.Intentions, next.Inbound = intentions, []*proxy.Inbound{&in}
	return &next
}

// intentionCache interns recent intention lists, hashed by their indexes. Services with equal lists then share one value, and the
// filters built from it. It is safe for concurrent use.
type intentionCache [64]atomic.Pointer[proxy.Intentions]

func (a *intentionCache) intern(list []*wire.Intention) *proxy.Intentions {
	var index uint64
	for _, i := range list {
		index += i.ModifyIndex
	}
	latest := &a[index%uint64(len(a))]
	if have := latest.Load(); have != nil && reflect.DeepEqual(have.List, list) {
		return have
	}
	next := &proxy.Intentions{List: list}
	latest.Store(next)
	return next
}
