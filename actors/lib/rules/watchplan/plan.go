// Package watchplan reads the parameters of watches. They are those of the official client, and two more:
//
//	notcritical  for the type service: only instances without a critical check
//	oncritical   for the types service and checks: run the handler only when something turns critical
//
// It also reads the type status, which the client lacks.
//
// Commands and the agent use it.
package watchplan

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

// Plan is a watch that can be run.
type Plan struct {
	*watch.Plan
	onCritical bool

	Hold time.Duration // of a status watch: how long a problem or a recovery must last before the handler runs
}

// Parse reads the parameters of a watch. It deletes what it has read from params.
func Parse(params map[string]any) (*Plan, error) {
	kind, _ := params["type"].(string)
	if kind == StatusType {
		return parseStatus(params)
	}
	passing, _ := params["passingonly"].(bool)
	notCritical, err := take(params, "notcritical")
	if err != nil {
		return nil, err
	}
	onCritical, err := take(params, "oncritical")
	switch {
	case err != nil:
		return nil, err
	case notCritical && kind != "service":
		return nil, errors.New("notcritical applies only to service watches")
	case onCritical && kind != "service" && kind != "checks":
		return nil, errors.New("oncritical applies only to service and checks watches")
	case onCritical && (notCritical || passing):
		return nil, errors.New("oncritical cannot be used with notcritical or passingonly, which exclude critical results")
	}
	plan, err := watch.Parse(params)
	if err != nil {
		return nil, err
	}
	if notCritical {
		plan.Watcher = withoutCritical(plan.Watcher)
	}
	plan.Watcher = withoutReplay(plan.Watcher)
	return &Plan{Plan: plan, onCritical: onCritical}, nil
}

// take reads a parameter that is true or false, and deletes it.
func take(params map[string]any, name string) (bool, error) {
	value, ok := params[name]
	on, isBool := value.(bool)
	if ok && !isBool {
		return false, fmt.Errorf("Expecting %s to be a boolean", name) // the text of the client for its own parameters
	}
	delete(params, name)
	return on, nil
}

// Handle sets the function that runs for the present result, and for each new one.
func (p *Plan) Handle(run func(index uint64, result any)) {
	p.Handler = run
	if !p.onCritical {
		return
	}
	known := map[string]bool{}
	p.Handler = func(index uint64, result any) {
		var turned any
		if turned, known = turnedCritical(result, known); turned != nil {
			run(index, turned)
		}
	}
}

// turnedCritical returns what is critical in a result and is not in known, or nil if there is nothing. It also returns
// all that is critical now.
func turnedCritical(result any, known map[string]bool) (any, map[string]bool) {
	now := map[string]bool{}
	isNew := func(key string) bool {
		now[key] = true
		return !known[key]
	}
	switch all := result.(type) {
	case []*api.HealthCheck:
		var turned []*api.HealthCheck
		for _, c := range all {
			if c.Status == api.HealthCritical && isNew(c.Node+"\x00"+c.CheckID) {
				turned = append(turned, c)
			}
		}
		if len(turned) > 0 {
			return turned, now
		}
	case []*api.ServiceEntry:
		var turned []*api.ServiceEntry
		for _, e := range all {
			if isCritical(e) && isNew(e.Node.Node+"\x00"+e.Service.ID) {
				turned = append(turned, e)
			}
		}
		if len(turned) > 0 {
			return turned, now
		}
	}
	return nil, now
}

// withoutReplay keeps a failed query from repeating the handler's input. By default, the client forgets its index after an error, and
// treats the next result as the first.
func withoutReplay(next watch.WatcherFunc) watch.WatcherFunc {
	return func(p *watch.Plan) (watch.BlockingParamVal, any, error) {
		index, result, err := next(p)
		if err != nil {
			index = failedQuery{events: p.Type == "event"}
		}
		return index, result, err
	}
}

// failedQuery is the blocking parameter of a query that has failed. The plan calls only Next.
type failedQuery struct {
	watch.WaitIndexVal
	events bool
}

// Next implements watch.BlockingParamVal. An event watch keeps its index, which identifies the latest event. Other watches retry without
// blocking, because a restore may have lowered the index, and the plan compares the result with the previous one.
func (f failedQuery) Next(previous watch.BlockingParamVal) watch.BlockingParamVal {
	if previous == nil || f.events {
		return previous
	}
	return watch.WaitIndexVal(0)
}

// withoutCritical leaves instances with a critical check out of the results. The plan compares the results after that, so
// such an instance is no change.
func withoutCritical(next watch.WatcherFunc) watch.WatcherFunc {
	return func(p *watch.Plan) (watch.BlockingParamVal, any, error) {
		index, result, err := next(p)
		if all, ok := result.([]*api.ServiceEntry); ok {
			result = slices.DeleteFunc(all, isCritical)
		}
		return index, result, err
	}
}

func isCritical(e *api.ServiceEntry) bool {
	return slices.ContainsFunc(e.Checks, func(c *api.HealthCheck) bool { return c.Status == api.HealthCritical })
}
