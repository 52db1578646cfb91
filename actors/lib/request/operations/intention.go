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

// IntentionApplyByName is Intention.Apply under a name that only our servers know. A leader that executes it therefore distinguishes a
// local source from a cluster peer's source of the same name.
var IntentionApplyByName = &dispatch.Operation[wire.IntentionRequest, string]{
	Method: "Intention.ApplyByName", Traits: dispatch.IntentionApply.Traits, Run: dispatch.IntentionApply.Run,
}
