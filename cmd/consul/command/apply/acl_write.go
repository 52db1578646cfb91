package apply

import (
	"context"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	policyAPI = "/v1/acl/policy"
	roleAPI   = "/v1/acl/role"
)

// aclStep returns the step for a policy or a role. Consul's servers have no check-and-set for them, so it also reads the index first.
func aclStep[T any](c *cluster, change change[*T], route string, id func(*T) *string) step {
	run := func(ctx context.Context) error {
		path, storedID := route, ""
		if change.was != nil {
			storedID = *id(change.was.value)
			path += "/" + storedID
			var stored wire.RaftIndex
			_, err := c.Raw().Query(path, &stored, c.query(ctx, c.primary))
			if err := casError(stored.ModifyIndex == change.was.index, err); err != nil {
				return err
			}
		}
		send := func(ctx context.Context) (err error) {
			if change.next == nil {
				_, err = c.Raw().Delete(path, c.query(ctx, c.primary))
			} else {
				*id(change.next.value) = storedID
				_, err = c.Raw().Write(path, change.next.value, nil, writeOptions(ctx, c.primary))
			}
			return err
		}
		err := send(withCAS(ctx, change.was.modifyIndex()))
		if hasStatus(err, http.StatusNotImplemented) {
			return send(ctx)
		} else if hasStatus(err, http.StatusConflict) {
			return errConflict
		}
		return err
	}
	return step{
		writes:   []write{change.write()},
		rehearse: func(ctx context.Context) error { return change.object().fail(c.require(ctx, acl.ACLWrite)) },
		run:      func(ctx context.Context) error { return change.object().fail(run(ctx)) },
	}
}
