package endpoint

import (
	"fmt"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLimits(t *testing.T) {
	actortest.TryLimits(t, "tokens and roles", map[string]func(n int) error{
		"policies, roles, or identities of one kind": func(n int) error {
			links, services := make([]wire.ACLLink, n), make([]*wire.ACLServiceIdentity, n)
			for i := range n {
				links[i].ID, services[i] = fmt.Sprint(i), &wire.ACLServiceIdentity{ServiceName: fmt.Sprint(i)}
			}
			if _, err := policyLinks(nil, links); err != nil {
				return err
			}
			_, err := normalIdentities(&wire.ACLIdentities{ServiceIdentities: services}, "token", false)
			return err
		},
	})
}
