package operations

import (
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// IntentionApplyCAS is the check-and-set form of Intention.Apply.
var IntentionApplyCAS = &dispatch.Operation[wire.IntentionRequest, string]{
	Method: "Intention.ApplyCAS", Traits: endpoint.PrimaryUnlessInternal, Run: dispatch.RunIntentionCAS,
}
