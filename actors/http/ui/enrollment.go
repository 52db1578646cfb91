package ui

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/credentialrpc"
)

// enrollmentView shows what `consul credentials list` and `consul join-token list` print.
type enrollmentView struct {
	credentialrpc.Status
	Tokens                []credentialrpc.JoinToken
	MoreNodes, MoreTokens more
	Now                   time.Time
}

// Secure reports whether the agent is part of a secure cluster.
func (r *pageRequest) Secure() bool { return r.ui.cfg.Secure }

// enrollment shows a secure cluster's keys, join tokens and enrolled nodes.
func enrollment(r *pageRequest) (any, error) {
	view := &enrollmentView{Now: time.Now()}
	if !r.Secure() {
		return view, nil
	}
	r.refresh(5 * time.Second)
	if err := r.readACL(&view.Status, "/v1/operator/credentials", ""); err != nil {
		return nil, err
	}
	if err := r.readACL(&view.Tokens, "/v1/join-tokens", ""); err != nil {
		return nil, err
	}
	words := r.search()
	view.Nodes, view.MoreNodes = cut(r, slices.DeleteFunc(view.Nodes, func(n credentialrpc.NodeStatus) bool {
		return !words.matches(n.Node, n.Role(), n.Member, n.KeysText(), n.JoinTokenID)
	}))
	view.Tokens, view.MoreTokens = cut(r, slices.DeleteFunc(view.Tokens, func(t credentialrpc.JoinToken) bool {
		return !words.matches(t.ID, t.Role(), t.State(view.Now), t.Description)
	}))
	return view, nil
}
