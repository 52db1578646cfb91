package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// Policies and roles change in separate writes. In between, a token could get a permission that it has neither before nor after: one of
// its policies has become broader, for example, and another does not have its deny rule yet. The writes are ordered so that none does.

// aclState holds policies and roles. Their canonical paths serve as IDs, also in links, because new objects have no ID yet.
type aclState struct {
	policies map[string]*wire.ACLPolicy
	roles    map[string]*wire.ACLRole
}

func linksByPath(dir string, links []wire.ACLLink) (byPath []wire.ACLLink) {
	for _, l := range links {
		byPath = append(byPath, wire.ACLLink{ID: canonical(dir + l.Name)})
	}
	return byPath
}

// aclWrite is the change of one policy or role.
type aclWrite struct {
	step
	id      string
	policy  [2]*wire.ACLPolicy // before and after
	role    [2]*wire.ACLRole
	holders []*wire.ACLToken // the tokens that it affects
}

// The versions of an object in an aclWrite.
const oldVersion, newVersion = 0, 1

// set puts one version of the object into a state. A nil version is a missing object.
func (w *aclWrite) set(s aclState, version int) {
	s.policies[w.id], s.roles[w.id] = w.policy[version], w.role[version]
}

// rank gives the preferred order. New objects come first, since nothing links to them yet. The command's own permissions change last.
func (w *aclWrite) rank(own *wire.ACLToken) int {
	rank := slices.Index(signs, w.writes[0].sign)
	if rank > 0 && slices.Contains(w.holders, own) {
		rank += len(signs)
	}
	return rank
}

func roleByPath(o *roleObject) *wire.ACLRole {
	if o == nil {
		return nil
	}
	return &wire.ACLRole{Policies: linksByPath(policiesDir, o.value.Policies), ACLIdentities: o.value.ACLIdentities}
}

// order adds the steps for the changed policies and roles to a plan.
func (s *aclSection) order(ctx context.Context, p *plan, policies []change[*wire.ACLPolicy], roles []change[*wire.ACLRole]) error {
	var writes []*aclWrite
	for _, c := range policies {
		step := aclStep(p.cluster, c, policyAPI, func(p *wire.ACLPolicy) *string { return &p.ID })
		writes = append(writes, &aclWrite{step: step, id: canonical(c.object().path), policy: [2]*wire.ACLPolicy{valueOf(c.was), valueOf(c.next)}})
	}
	for _, c := range roles {
		step := aclStep(p.cluster, c, roleAPI, func(r *wire.ACLRole) *string { return &r.ID })
		writes = append(writes, &aclWrite{step: step, id: canonical(c.object().path), role: [2]*wire.ACLRole{roleByPath(c.was), roleByPath(c.next)}})
	}
	if len(writes) == 0 {
		return nil
	}
	t := s.newTransition(writes, p.cluster.allows)
	var tokens []*wire.ACLToken
	if _, err := p.cluster.Raw().Query("/v1/acl/tokens", &tokens, p.cluster.query(ctx, p.cluster.primary)); err != nil {
		return fmt.Errorf("listing tokens: %w", err)
	}
	p.notes = append(p.notes, unlinkNotes(writes, tokens)...)
	own := t.addHolders(writes, p.cluster.token, tokens)
	slices.SortStableFunc(writes, func(a, b *aclWrite) int { return a.rank(own) - b.rank(own) })
	steps, err := t.sequence(slices.Clone(writes), own, p.cluster.progress)
	if slices.ContainsFunc(writes, func(w *aclWrite) bool { return slices.Contains(w.holders, own) }) {
		p.lastSteps = steps
	} else {
		p.steps = append(p.steps, steps...)
	}
	return err
}

// transition is the change from the cluster's policies and roles to the source's.
type transition struct {
	from, now, to aclState
	datacenters   []string // one for each case that the policies distinguish
	comparer      *acl.Comparer
}

func (s *aclSection) newTransition(writes []*aclWrite, defaultAllow bool) *transition {
	t := &transition{from: aclState{map[string]*wire.ACLPolicy{}, map[string]*wire.ACLRole{}}, comparer: acl.NewComparer(defaultAllow)}
	for id, o := range s.policies.cluster.byPath {
		t.from.policies[id] = o.value
	}
	for id, o := range s.roles.cluster.byPath {
		t.from.roles[id] = roleByPath(o)
	}
	t.now = aclState{maps.Clone(t.from.policies), maps.Clone(t.from.roles)}
	t.to = aclState{maps.Clone(t.from.policies), maps.Clone(t.from.roles)}
	for _, w := range writes {
		w.set(t.to, newVersion)
	}
	named := map[string]bool{"": true}
	for _, o := range slices.Concat(s.policies.cluster.sorted(), s.policies.source.sorted()) {
		for _, datacenter := range o.value.Datacenters {
			named[datacenter] = true
		}
	}
	t.datacenters = slices.Collect(maps.Keys(named))
	return t
}

// addHolders records the tokens that each write affects, and returns the one that stands for the command's own token. Each role also
// counts as a token, because a login or another datacenter may use it.
func (t *transition) addHolders(writes []*aclWrite, own *wire.ACLToken, tokens []*wire.ACLToken) *wire.ACLToken {
	var holders []*wire.ACLToken
	seen := map[string]bool{}
	for _, token := range append([]*wire.ACLToken{own}, tokens...) {
		h := &wire.ACLToken{Policies: linksByPath(policiesDir, token.Policies), Roles: linksByPath(rolesDir, token.Roles), ACLIdentities: token.ACLIdentities}
		if grants := document(h); !seen[grants] {
			seen[grants], holders = true, append(holders, h)
		}
	}
	for id := range t.from.roles {
		holders = append(holders, &wire.ACLToken{Roles: []wire.ACLLink{{ID: id}}})
	}
	byID := map[string]*aclWrite{}
	for _, w := range writes {
		byID[w.id] = w
	}
	for _, h := range holders {
		links := slices.Concat(h.Policies, h.Roles)
		for _, role := range slices.Concat(aclresolver.Linked(h.Roles, t.from.roles), aclresolver.Linked(h.Roles, t.to.roles)) {
			links = append(links, role.Policies...)
		}
		for _, w := range aclresolver.Linked(links, byID) {
			w.holders = append(w.holders, h)
		}
	}
	return holders[0]
}

// sequence returns the steps in an order in which no token gains a permission that it has at neither end, and the command's own token
// can write ACLs until the last step.
func (t *transition) sequence(pending []*aclWrite, own *wire.ACLToken, progress *progressUI) (steps []step, err error) {
	total := len(pending)
	for len(pending) > 0 {
		planned := len(steps)
		pending = slices.DeleteFunc(pending, func(w *aclWrite) bool {
			progress.show("Ordering ACL writes", len(steps), total)
			w.set(t.now, newVersion)
			locksOut := len(steps) < total-1 && slices.Contains(w.holders, own) && t.locksOut(own)
			if w.writes[0].sign != cli.Added && (locksOut || slices.ContainsFunc(w.holders, t.widens)) {
				w.set(t.now, oldVersion)
				return false
			}
			steps = append(steps, w.step)
			return true
		})
		if len(steps) == planned {
			var paths []string
			for _, w := range pending {
				paths = append(paths, w.writes[0].path)
			}
			return nil, fmt.Errorf("whichever of %s is written first, a token would briefly get a permission that it has neither before nor after, "+
				"or this token could not finish; apply the new restrictions first, and the new permissions in a second run", strings.Join(paths, ", "))
		}
	}
	return steps, nil
}

// locksOut reports whether a token has lost its permission to write ACLs.
func (t *transition) locksOut(token *wire.ACLToken) bool {
	return slices.ContainsFunc(t.datacenters, func(datacenter string) bool {
		writes := func(s aclState) bool {
			return t.comparer.Compile(aclresolver.TokenRules(datacenter, token, s.policies, s.roles)).Allows(acl.ACLWrite)
		}
		return writes(t.from) && !writes(t.now)
	})
}

// unlinkNotes warns of each deletion that tokens link to. A new object with the same name has another ID, so it does not restore the link.
func unlinkNotes(writes []*aclWrite, tokens []*wire.ACLToken) (notes []string) {
	users := map[string]int{}
	for _, t := range tokens {
		for _, link := range slices.Concat(linksByPath(policiesDir, t.Policies), linksByPath(rolesDir, t.Roles)) {
			users[link.ID]++
		}
	}
	for _, w := range writes {
		if w.writes[0].sign == cli.Removed && users[w.id] > 0 {
			notes = append(notes, fmt.Sprintf("Deleting %s removes it from %s for good, even if you create it again", w.writes[0].path, plural.Count(users[w.id], "token")))
		}
	}
	return notes
}

func (t *transition) widens(token *wire.ACLToken) bool {
	return slices.ContainsFunc(t.datacenters, func(datacenter string) bool {
		rules := func(s aclState) []string { return aclresolver.TokenRules(datacenter, token, s.policies, s.roles) }
		return t.comparer.Exceeds(rules(t.now), rules(t.from), rules(t.to))
	})
}
