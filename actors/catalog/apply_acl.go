package catalog

import (
	"maps"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// aclAppliers apply the entries of access control and the system metadata. Their result is nil or an
// error.
var aclAppliers = map[wire.MessageType]applier{
	wire.ACLBootstrapRequestType:      newACLApplier((*state.Tx).ACLBootstrap),
	wire.ACLTokenSetRequestType:       newACLApplier((*state.Tx).ACLTokenSet),
	wire.ACLTokenDeleteRequestType:    newACLApplier((*state.Tx).ACLTokenDelete),
	wire.ACLPolicySetRequestType:      newACLApplier((*state.Tx).ACLPolicySet),
	wire.ACLPolicyDeleteRequestType:   newACLApplier((*state.Tx).ACLPolicyDelete),
	wire.ACLRoleSetRequestType:        newACLApplier((*state.Tx).ACLRoleSet),
	wire.ACLRoleDeleteRequestType:     newACLApplier((*state.Tx).ACLRoleDelete),
	wire.ACLBindingRuleSetRequestType: newACLApplier((*state.Tx).ACLBindingRuleSet),
	wire.ACLBindingRuleDeleteType:     newACLApplier((*state.Tx).ACLBindingRuleDelete),
	wire.ACLAuthMethodSetRequestType:  newACLApplier((*state.Tx).ACLAuthMethodSet),
	wire.ACLAuthMethodDeleteType:      newACLApplier((*state.Tx).ACLAuthMethodDelete),
	wire.SystemMetadataRequestType:    newACLApplier((*state.Tx).SystemMetadataApply),
}

// aclDurations belongs to durations.
var aclDurations = map[wire.MessageType]metric.Timer{
	wire.ACLBootstrapRequestType:      metric.FSMToken,
	wire.ACLTokenSetRequestType:       metric.FSMToken,
	wire.ACLTokenDeleteRequestType:    metric.FSMToken,
	wire.ACLPolicySetRequestType:      metric.FSMPolicy,
	wire.ACLPolicyDeleteRequestType:   metric.FSMPolicy,
	wire.ACLRoleSetRequestType:        metric.FSMRole,
	wire.ACLRoleDeleteRequestType:     metric.FSMRole,
	wire.ACLBindingRuleSetRequestType: metric.FSMBindingRule,
	wire.ACLBindingRuleDeleteType:     metric.FSMBindingRule,
	wire.ACLAuthMethodSetRequestType:  metric.FSMAuthMethod,
	wire.ACLAuthMethodDeleteType:      metric.FSMAuthMethod,
	wire.SystemMetadataRequestType:    metric.FSMMetadata,
}

func init() {
	maps.Copy(appliers, aclAppliers)
	maps.Copy(durations, aclDurations)
}

func newACLApplier[T any](do func(*state.Tx, *T) error) applier {
	return newApplier(func(e *entry, req *T) (any, error) {
		return nil, e.update(func(tx *state.Tx) error { return do(tx, req) })
	})
}
