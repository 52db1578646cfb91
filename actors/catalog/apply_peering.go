package catalog

import (
	"maps"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// protoAppliers apply the entries that contain protobuf: those of peerings and resources. Their
// result is nil or an error.
var protoAppliers = map[wire.MessageType]applier{
	wire.PeeringWriteType:             newProtoApplier(wire.PeeringWriteMessage, (*state.Tx).PeeringWrite),
	wire.PeeringDeleteType:            newProtoApplier(wire.PeeringNameMessage, (*state.Tx).PeeringDelete),
	wire.PeeringTerminateByIDType:     newProtoApplier(wire.PeeringNameMessage, (*state.Tx).PeeringTerminate),
	wire.PeeringTrustBundleWriteType:  newProtoApplier(wire.TrustBundleWriteMessage, (*state.Tx).TrustBundleWrite),
	wire.PeeringTrustBundleDeleteType: newProtoApplier(wire.PeeringNameMessage, (*state.Tx).TrustBundleDelete),
	wire.PeeringSecretsWriteType:      newProtoApplier(wire.PeeringSecretsMessage, (*state.Tx).PeeringSecretsWrite),
	wire.ResourceOperationType:        applyResource,
}

func init() {
	maps.Copy(appliers, protoAppliers)
	for t := range protoAppliers {
		durations[t] = metric.FSMPeering
	}
	durations[wire.ResourceOperationType] = metric.FSMResource
}

func newProtoApplier(message wire.ProtoMessage, do func(*state.Tx, map[string]any) error) applier {
	return func(e *entry) (any, error) {
		req, err := message.Decode(e.body)
		if err != nil {
			return nil, err
		}
		if err := e.update(func(tx *state.Tx) error { return do(tx, req) }); err != nil {
			return err, nil
		}
		return nil, nil
	}
}

func applyResource(e *entry) (any, error) {
	if err := e.update(func(tx *state.Tx) error { return tx.ResourceApply(e.body) }); err != nil {
		return err, nil
	}
	return nil, nil
}
