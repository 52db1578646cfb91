package actortest

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// Causes returns the causes of conditions, sorted and separated by spaces.
func Causes(all []statusrpc.Condition) string {
	var names []string
	for _, c := range all {
		names = append(names, string(c.Cause))
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// LastConditions returns the conditions in the latest SetConditions that the probe has received.
func (p *Probe) LastConditions() []statusrpc.Condition {
	for _, msg := range slices.Backward(p.Messages()) {
		if set, ok := msg.(*statusrpc.SetConditions); ok {
			return set.Conditions
		}
	}
	return nil
}
