package ui

import (
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/messages/toprpc"
)

// topPage shows the heaviest clients and the largest data. It refreshes slowly, because each read scans the state.
func topPage(r *pageRequest) (any, error) {
	r.refresh(15 * time.Second)
	top := new(toprpc.Top)
	if err := r.read(top, "/v1/operator/top", ""); err != nil {
		return nil, err
	}
	return top, nil
}

// isAccessor tells a stored token's accessor ID from the other names in the rankings, such as "anonymous" and "server-management-token".
func isAccessor(name string) bool {
	_, err := uuid.ParseUUID(name)
	return err == nil
}
