package supervisor

import "github.com/actor-consul/consul/actors/lib/condition"

// reporter returns the reporter for an actor's conditions.
func (b *builder) reporter(name string) condition.Reporter {
	return condition.Reporter{Supervisor: b.self(), Actor: name}
}
