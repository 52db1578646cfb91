package messages

import "github.com/actor-consul/consul/messages/wire"

// LocalPermission is a permission that a change to this agent's registrations can require.
type LocalPermission struct {
	Service string // the name of a service; empty: this agent's node
	Read    bool   // read access is enough
}

// LocalAuthorizer returns an error unless the client that requested a change has a permission. It must not block.
//
// The request carries it to the actor that applies the change, because only that actor knows which service or check has an ID at
// that moment. It is nil for the agent's own changes, which need no permission.
type LocalAuthorizer func(LocalPermission) error

// Require returns an error unless the client has all of the permissions.
func (a LocalAuthorizer) Require(permissions ...LocalPermission) error {
	if a == nil {
		return nil
	}
	for _, p := range permissions {
		if err := a(p); err != nil {
			return err
		}
	}
	return nil
}

// WriteCheck returns an error unless the client may change a check that is registered at this agent.
func (a LocalAuthorizer) WriteCheck(c *wire.HealthCheck) error {
	return a.Require(LocalPermission{Service: c.ServiceName})
}
