package ui

import (
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// LeavePath is the page on which the agent leaves its cluster, below the datacenter. The request lasts until the
// agent has left.
const LeavePath = "agent/leave"

// leaveView says what a leave of this agent does.
type leaveView struct {
	Name     string
	Services int                      // that this agent has registered
	Self     *peer                    // nil: it is no server, or the user may not see the servers
	Voters   int                      // that remain
	Missing  int                      // of them, those that are not healthy
	Steps    []messages.LeaveProgress // of a leave that has ended
}

// Needs returns how many voters must be there after the leave.
func (v *leaveView) Needs() int { return v.Voters/2 + 1 }

// Costs reports that the remaining voters are too few to elect a leader.
func (v *leaveView) Costs() bool { return v.Voters > 0 && v.Voters-v.Missing < v.Needs() }

// MayFail returns how many of the remaining voters may fail.
func (v *leaveView) MayFail() int { return v.Voters - v.Missing - v.Needs() }

// Votes reports that the agent is a voter.
func (v *leaveView) Votes() bool { return v.Self != nil && v.Self.Role != wire.RaftNonVoter }

// Leads reports that the agent is the leader.
func (v *leaveView) Leads() bool { return v.Self != nil && v.Self.Role == wire.RaftLeader }

// leavePage asks whether the agent shall leave.
func leavePage(r *pageRequest) (any, error) {
	if r.left {
		return nil, errAnswered
	}
	if !r.isOwn() {
		return nil, redirect(r.Link("overview"))
	}
	var self struct {
		Config struct {
			NodeName, NodeID string
			Server           bool
		}
	}
	if err := r.read(&self, "/v1/agent/self", ""); err != nil {
		return nil, err
	}
	var services map[string]struct{}
	if err := r.read(&services, "/v1/agent/services", ""); err != nil {
		return nil, err
	}
	members, err := r.members()
	if err != nil {
		return nil, err
	}
	view := &leaveView{Name: self.Config.NodeName, Services: len(services)}
	p, err := r.peers(members)
	switch {
	case err != nil && self.Config.Server:
		return nil, err
	case err != nil: // a client agent can leave without servers
		return view, nil
	}
	if i := slices.IndexFunc(p.List, func(p *peer) bool { return p.ID == self.Config.NodeID }); i >= 0 {
		view.Self = p.List[i]
	}
	for _, s := range p.List {
		if s == view.Self || s.Role == wire.RaftNonVoter {
			continue
		}
		view.Voters++
		if s.State == wire.HealthCritical || s.Member != "" && s.Member != string(messages.MemberAlive) {
			view.Missing++
		}
	}
	return view, nil
}

// leave makes the agent leave, and shows the steps. The API refuses it if that would cost the quorum.
func leave(r *pageRequest) (string, error) {
	f := &farewell{response: response{header: http.Header{}, status: http.StatusOK}, request: r}
	u := address("/v1/agent/leave", "", nil)
	r.ask(r.http.Context(), f, http.MethodPut, u, nil)
	if f.status == http.StatusInternalServerError { // the text has the reason and the remedy
		return "", &Problem{Status: http.StatusConflict, Title: "The agent did not leave", Text: f.body.String() + "."}
	}
	if f.status >= http.StatusBadRequest {
		return "", &apiError{method: http.MethodPut, path: u.Path, status: f.status, text: f.body.String()}
	}
	return "", f.FlushError()
}

// farewell is an http.ResponseWriter for the steps of a leave. It shows them to the user before the API takes them for
// delivered: the agent stops then.
type farewell struct {
	response
	request *pageRequest
}

// FlushError is what http.ResponseController calls.
func (f *farewell) FlushError() error {
	if f.status >= http.StatusBadRequest || f.request.left {
		return nil
	}
	f.request.left = true
	view := &leaveView{}
	if err := f.decode(&view.Steps); err != nil {
		return err
	}
	(&frame{pageRequest: f.request, View: view}).render("left")
	return http.NewResponseController(f.request.out).Flush()
}
