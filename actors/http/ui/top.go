package ui

import (
	"time"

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
