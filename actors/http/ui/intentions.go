package ui

import (
	"cmp"
	"net/http"
	"slices"
	"sync"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionsView has the intentions as a table and as a list, with the answer to whether one service may connect to another.
type intentionsView struct {
	Table    *matrix // nil: the list is shown
	List     []intentionRow
	More     more
	Tabs     []tab
	Faults   []*meshFault // connections that are denied
	Services []string     // names to choose from

	Source, Destination string            // the question; empty: none
	Access              mesh.Access       // empty: it depends on the default policy, which is unknown
	Matches             []*wire.Intention // the first one decides; none: the default does
}

// intentionRow is an intention with what the mesh makes of it.
type intentionRow struct {
	*wire.Intention
	Use    intentionUse
	Access mesh.Access
}

// L7 reports that the intention is evaluated for each request.
func (i intentionRow) L7() bool { return mesh.Decision{By: i.Intention}.PerRequest() }

// intentionUse says whether a connection is made.
type intentionUse string

const (
	useUnknown intentionUse = ""       // it is about several services, or the source can connect without being set up for it
	useCalled  intentionUse = "called" // the source is set up to call the destination
	useNone    intentionUse = "unused" // it is not, although its proxy must be
)

// Blocks reports that the intention denies a connection for which a service is set up.
func (i intentionRow) Blocks() bool { return i.Use == useCalled && i.Access == mesh.AccessNone }

// Unused reports that the intention allows a connection that no service is set up for.
func (i intentionRow) Unused() bool { return i.Use == useNone && i.Access != mesh.AccessNone }

// place orders a long list: intentions that block a connection come first, and then the few that are about many services.
func (i intentionRow) place() int {
	if i.Blocks() {
		return 0
	}
	return i.Precedence
}

// use says whether one service connects to another. Without a map, that is not known.
func (m *meshMap) use(source wire.IntentionSource, destination string) intentionUse {
	if m == nil || source.Peer != "" || destination == wire.WildcardName {
		return useUnknown
	}
	s := m.byName[source.Name]
	switch {
	case s == nil:
		return useUnknown
	case slices.ContainsFunc(s.Calls, func(c *wire.MeshCall) bool { return c.To == destination && c.Source != wire.MeshCallIntention }):
		return useCalled
	case s.Transparent || s.HiddenCalls > 0:
		return useUnknown
	default:
		return useNone
	}
}

// Own reports that the deciding intention is about these two services only.
func (v *intentionsView) Own() bool {
	return len(v.Matches) > 0 && v.Matches[0].Source().String() == v.Source && v.Matches[0].DestinationName == v.Destination
}

// intentions shows the intentions: as a table if that is small enough, and else as a list.
func intentions(r *pageRequest) (any, error) {
	var all []*wire.Intention
	if err := r.read(&all, "/v1/connect/intentions", ""); err != nil {
		return nil, err
	}
	m, _ := r.mesh(false) // servers of Consul have no map; the list needs none
	words := r.search()
	found := matching(words, m.intentionRows(all), func(i intentionRow) []string {
		return []string{i.Source().String(), i.DestinationName, i.Description, intentionText(i.Intention), string(i.Access)}
	})
	slices.SortStableFunc(found, func(a, b intentionRow) int { return cmp.Compare(a.place(), b.place()) })
	unused := slices.DeleteFunc(slices.Clone(found), func(i intentionRow) bool { return !i.Unused() })
	view := &intentionsView{Source: r.Param("source"), Destination: r.Param("destination"), Services: r.serviceNames()}
	wanted := r.Param("view")
	if m != nil && len(found) > 0 && (wanted == "" || wanted == "table") {
		view.Table = newMatrix(m, all, found, wanted == "table")
	}
	view.Tabs = []tab{
		{Name: "Table", Link: r.With("view", "table"), Current: view.Table != nil},
		{Name: "List", Link: r.With("view", "list"), Count: len(found), Current: view.Table == nil && wanted != "unused"},
		{Name: "Not used", Link: r.With("view", "unused"), Count: len(unused), Current: wanted == "unused"},
	}
	if wanted == "unused" {
		found = unused
	}
	if m == nil {
		view.Tabs = nil
	} else if len(words) == 0 && wanted != "unused" {
		view.Faults = m.denials(nil)
	}
	view.List, view.More = cut(r, found)
	if view.Source != "" && view.Destination != "" {
		if err := view.decide(r); err != nil {
			r.problem = refused(err, "This cannot be evaluated")
			view.Source = ""
		}
	}
	return view, nil
}

// intentionRows returns the intentions with their use and their effect.
func (m *meshMap) intentionRows(all []*wire.Intention) (rows []intentionRow) {
	open, closed := mesh.NewDecisions(all, m != nil && !m.DefaultAllow), sync.OnceValue(func() *mesh.Decisions { return mesh.NewDecisions(all, true) })
	for _, i := range all {
		row := intentionRow{i, m.use(i.Source(), i.DestinationName), open.Access(i.Source(), i.DestinationName)}
		if m == nil && row.Access != closed().Access(i.Source(), i.DestinationName) { // without a map, the default policy is unknown
			row.Access = mesh.AccessSome
		}
		rows = append(rows, row)
	}
	return rows
}

// serviceIntentionsView has the intentions that concern a service, in the order in which they count.
type serviceIntentionsView struct {
	Head            serviceHead
	Default         string // allow or deny; empty: it is not known
	Faults          []*meshFault
	In, Out         []intentionRow
	InMore, OutMore more
}

func serviceIntentions(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	view := &serviceIntentionsView{Head: head}
	var in, out map[string][]*wire.Intention
	if err := cmp.Or(
		r.read(&in, "/v1/connect/intentions/match", "", "by", "destination", "name", head.Name),
		r.read(&out, "/v1/connect/intentions/match", "", "by", "source", "name", head.Name),
	); err != nil {
		return nil, err
	}
	m, _ := r.mesh(false, "service", head.Name) // as above
	if m != nil {
		view.Default = m.DefaultAction()
		if s := m.byName[head.Name]; s != nil {
			view.Faults = m.denials(s)
		}
	}
	view.In, view.InMore = cut(r, m.intentionRows(in[head.Name]))
	view.Out, view.OutMore = cut(r, slices.DeleteFunc(m.intentionRows(out[head.Name]), func(i intentionRow) bool { return i.SourcePeer != "" }))
	return view, nil
}

// decide finds what decides about a connection.
func (v *intentionsView) decide(r *pageRequest) error {
	source, sourceErr := wire.ParseIntentionSource(v.Source)
	destination, err := wire.ParseServiceName(v.Destination)
	if err = cmp.Or(sourceErr, err); err != nil {
		return &Problem{
			Status: http.StatusBadRequest, Title: "Invalid service name", Text: err.Error() + ".",
			Remedy: "Enter two service names. Only the source can be a peer's service: peer:PEER/SERVICE.",
		}
	}
	var answer wire.IntentionDecision
	if err := r.read(&answer, "/v1/connect/intentions/check", "", "source", v.Source, "destination", destination, "default-policy", ""); err != nil {
		return err
	}
	var found map[string][]*wire.Intention
	if err := r.read(&found, "/v1/connect/intentions/match", "", "by", "destination", "name", destination); err != nil {
		return err
	}
	policy := func(deny bool) *mesh.Policy {
		return mesh.NewPolicy(found[destination], mesh.Settings{DefaultDeny: deny, TrustDomains: answer.TrustDomains, Summary: true})
	}
	p := policy(!answer.Allowed) // if no intention matches, the answer is the default policy
	if v.Matches = mesh.Matching(found[destination], source, destination); p.Rule(source) != nil {
		by := p.Rule(source).Intention // it can belong to another peer with the same trust domain
		v.Matches = slices.Insert(slices.DeleteFunc(v.Matches, func(i *wire.Intention) bool { return i == by }), 0, by)
		p = policy(answer.DefaultPolicy != "allow")
	}
	if v.Access = p.Access(source); len(v.Matches) > 0 && answer.DefaultPolicy == "" && v.Access != policy(false).Access(source) {
		v.Access = ""
	}
	return nil
}

// serviceNames returns the names of the services, as proposals for a field. Without them, the user types a name.
func (r *pageRequest) serviceNames() (names []string) {
	var all []wire.BriefService
	if r.read(&all, summariesPath, "") != nil {
		return nil
	}
	for _, s := range all {
		if s.Kind == wire.ServiceKindTypical && s.PeerName == "" {
			names = append(names, s.Name)
		}
	}
	return names
}

// intentionText returns what an intention does, in a word.
func intentionText(i *wire.Intention) string {
	if (mesh.Decision{By: i}).PerRequest() {
		return "L7"
	}
	return string(i.Action)
}
