package local

import (
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// tokensPerRound limits the requests of one round of token checks. An agent with more tokens takes several rounds.
const tokensPerRound = 4

// tokenUse is a registration with its token.
type tokenUse struct{ subject, service, token string }

// tokenState is what the servers last said about a token.
type tokenState struct {
	checked, created, expires time.Time
	deleted                   bool
}

// tokenStates holds the states of the registrations' tokens, by secret.
type tokenStates map[string]tokenState

// tokenUses lists the services, and the checks that have a separate token. Maintenance mode needs its token only once.
func (s *state) tokenUses(tokenOf func(own string, fromConfig bool) string) (all []tokenUse) {
	for id, svc := range s.services {
		all = append(all, tokenUse{recordKey{kindService, id}.String(), s.identityOf(id), tokenOf(svc.token, svc.fromConfig)})
	}
	for id, c := range s.checks {
		if svc := s.services[c.def.ServiceID]; !c.def.MarksMaintenance() && (svc == nil || svc.token != c.token) {
			all = append(all, tokenUse{recordKey{kindCheck, id}.String(), s.identityOf(c.def.ServiceID), tokenOf(c.token, c.fromConfig)})
		}
	}
	return slices.DeleteFunc(all, func(u tokenUse) bool { return u.token == "" })
}

// only returns the states of the tokens that are in use.
func (t tokenStates) only(uses []tokenUse) tokenStates {
	next := tokenStates{}
	for _, u := range uses {
		next[u.token] = t[u.token]
	}
	return next
}

// oldest returns the tokens for the next round.
func (t tokenStates) oldest() []string {
	all := slices.SortedFunc(maps.Keys(t), func(a, b string) int { return t[a].checked.Compare(t[b].checked) })
	return all[:min(len(all), tokensPerRound)]
}

// faults returns the conditions of registrations whose next write will fail, now or soon.
func (t tokenStates) faults(uses []tokenUse, at time.Time) rejections {
	all := rejections{}
	for _, u := range uses {
		c := statusrpc.Condition{Service: u.service, Subject: u.subject}
		switch token := t[u.token]; {
		case token.deleted:
			c.Cause, c.Detail = tokenCause(u.service), tokenGone
		case u.service != "" && condition.ExpiresSoon(token.created, token.expires, at):
			c.Cause, c.Detail = condition.ServiceTokenExpiring, "valid until "+condition.Date(token.expires)
		default:
			continue
		}
		all[u.subject] = c
	}
	return all
}
