package watchplan

import (
	"fmt"
	"time"

	"github.com/hashicorp/consul/api/watch"
)

// StatusType is the type of watch that reports the problems of `consul status`. Package statuswatch runs it, not the official client.
const StatusType = "status"

// DefaultHold outlasts an election, and the restart of a server or an instance.
const DefaultHold = time.Minute

// parseStatus reads the parameters of a status watch.
func parseStatus(params map[string]any) (*Plan, error) {
	hold := DefaultHold
	if value, ok := params["for"]; ok {
		var err error
		if hold, err = time.ParseDuration(fmt.Sprint(value)); err != nil || hold < 0 {
			return nil, fmt.Errorf(`"for" must be a duration of at least 0s, such as "2m", but is "%v"`, value)
		}
		delete(params, "for")
	}
	params["type"] = "connect_roots" // has no parameters of its own, so the client reads the common ones and rejects all others
	plan, err := watch.Parse(params)
	if err != nil {
		return nil, err
	}
	plan.Type, plan.Watcher = StatusType, nil
	return &Plan{Plan: plan, Hold: hold}, nil
}
