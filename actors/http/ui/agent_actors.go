package ui

import (
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
)

// maxChildActors limits the rows below an actor, which has a child for each check or proxy.
const maxChildActors = 10

// actorsView is the agent's tree of actors, and its leave plan.
type actorsView struct {
	Rows []actorRow
	Plan []messages.LeaveProgress
}

type actorRow struct {
	messages.ActorInfo
	Depth   int // 0 for the supervisor
	Omitted int // children without a row
}

// Label returns the name without the parent's.
func (r actorRow) Label() string { return strings.TrimPrefix(r.Name, r.Parent+"/") }

// Percent returns the busy time.
func (r actorRow) Percent() string { return fmt.Sprintf("%.0f%%", 100*r.Busy) }

func actorsPage(r *pageRequest) (any, error) {
	if !r.isOwn() {
		return nil, redirect(r.Link("overview"))
	}
	var actors []messages.ActorInfo
	if err := r.read(&actors, "/v1/agent/actors", "", "tree", "true"); err != nil {
		return nil, err
	}
	r.refresh(2 * time.Second)
	return &actorsView{actorRows(actors), r.ui.cfg.LeavePlan}, nil
}

// actorRows expects each actor after its parent. It keeps every child that is not simply running.
func actorRows(actors []messages.ActorInfo) (rows []actorRow) {
	parent := 0
	for _, a := range actors {
		switch {
		case a.Parent == "":
			rows = append(rows, actorRow{ActorInfo: a})
		case a.Parent == actors[0].Name:
			parent, rows = len(rows), append(rows, actorRow{ActorInfo: a, Depth: 1})
		case len(rows)-parent <= maxChildActors || a.State != messages.ActorRunning:
			rows = append(rows, actorRow{ActorInfo: a, Depth: 2})
		default:
			rows[parent].Omitted++
		}
	}
	return rows
}
