package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// nodeView is a node with all that is on it.
type nodeView struct {
	*wire.NodeInfo
	State     string
	Own       wire.HealthChecks // the checks of the node itself, the worst first
	Problems  wire.HealthChecks // see nodeProblems
	StatusErr error             // why they are missing
	Instances []nodeInstance    // the worst first
	Sessions  wire.Sessions
	Member    *member // nil: it is not in the gossip pool, or this agent does not know the pool
	Trips     []trip  // the nearest first

	MoreInstances, MoreSessions, MoreOwn, MoreTrips more
}

// nodeInstance is an instance of a service on the node.
type nodeInstance struct {
	*wire.NodeService
	Checks wire.HealthChecks // its own, and those of the node
}

// State returns one of states.
func (n nodeInstance) State() string { return servicehealth.StateOf(n.Checks) }

// Reason returns the worst check, or nil if all pass.
func (n nodeInstance) Reason() *wire.HealthCheck { return worstOf(n.Checks) }

// trip is the estimated time of a packet to another node and back.
type trip struct {
	To   string
	Time time.Duration
}

// String returns the time, as `consul rtt` prints it.
func (t trip) String() string { return fmt.Sprintf("%.3f ms", t.Time.Seconds()*1000) }

// Middle returns the median of the round-trip times.
func (v *nodeView) Middle() trip { return v.Trips[len(v.Trips)/2] }

// Farthest returns the longest of the round-trip times.
func (v *nodeView) Farthest() trip { return v.Trips[len(v.Trips)-1] }

// OtherAddresses returns the tagged addresses that differ from the address of the node.
func (v *nodeView) OtherAddresses() map[string]string {
	all := map[string]string{}
	for tag, address := range v.TaggedAddresses {
		if address != v.Address {
			all[tag] = address
		}
	}
	return all
}

// External reports whether the node has no agent.
func (v *nodeView) External() bool { return v.Member == nil && !hasAgent(v.Own) }

// node reads the node named in the URL. If the URL also names an instance, it returns that ID, and omits the node's other instances.
func (r *pageRequest) node() (n *wire.NodeInfo, id string, err error) {
	name, id := r.maintained()
	if err = r.read(&n, "/v1/internal/ui/node/", name); notFound(err) {
		err = &Problem{
			Status: http.StatusNotFound, Title: "There is no node " + name,
			Text:   "It left, was deregistered, or you lack permission to read it.",
			Remedy: "The page shows the node as soon as it registers.",
		}
	}
	if err == nil && id != "" {
		if n.Services = slices.DeleteFunc(n.Services, func(s *wire.NodeService) bool { return s.ID != id }); len(n.Services) == 0 {
			err = &Problem{Status: http.StatusNotFound, Title: name + " has no instance " + id, Text: "It was removed, or you lack permission to read it."}
		}
	}
	return n, id, err
}

// node shows a node: what is wrong first, then what is on it, and how it reaches the others.
func node(r *pageRequest) (any, error) {
	info, _, err := r.node()
	if err != nil {
		return nil, err
	}
	name := r.Part("name")
	view := &nodeView{NodeInfo: info, Member: r.membersByName()[name]}
	view.Checks = r.withOwnMaintenance(view.Node, "", view.Checks)
	worstFirst(view.Checks)
	view.Own = slices.DeleteFunc(slices.Clone(view.Checks), func(c *wire.HealthCheck) bool { return c.ServiceID != "" })
	problems, statusErr := r.nodeProblems()
	view.Problems, view.StatusErr = problems[view.Node], statusErr
	view.State = nodeState(r.withGossip(view.Own, view.Member), slices.Concat(view.Checks, view.Problems))
	instances := servicehealth.InstancesOn(view.NodeInfo)
	servicehealth.LinkProxies(instances)
	for _, n := range instances {
		view.Instances = append(view.Instances, nodeInstance{n.Service, n.Checks})
	}
	slices.SortStableFunc(view.Instances, func(a, b nodeInstance) int {
		return cmp.Compare(slices.Index(states, a.State()), slices.Index(states, b.State()))
	})
	if err := r.read(&view.Sessions, "/v1/session/node/", name); err != nil {
		return nil, err
	}
	var coordinates wire.Coordinates
	if err := r.glance(&coordinates, "/v1/coordinate/nodes"); err != nil {
		return nil, err
	}
	view.Trips = trips(name, coordinates)
	view.Instances, view.MoreInstances = cut(r, view.Instances)
	view.Sessions, view.MoreSessions = cut(r, view.Sessions)
	_, view.MoreOwn = cut(r, view.Own) // the summaries above these two lists need all entries
	_, view.MoreTrips = cut(r, view.Trips)
	r.refresh(10 * time.Second)
	return view, nil
}

// trips returns the round-trip times from a node to all others in its segment.
func trips(from string, all wire.Coordinates) (found []trip) {
	i := slices.IndexFunc(all, func(c *wire.Coordinate) bool { return c.Node == from && c.Coord != nil })
	if i < 0 {
		return nil
	}
	for _, c := range all {
		if c.Node != from && c.Segment == all[i].Segment && compatible(all[i].Coord, c.Coord) {
			found = append(found, trip{c.Node, all[i].Coord.DistanceTo(c.Coord)})
		}
	}
	slices.SortFunc(found, func(a, b trip) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.To, b.To)) })
	return found
}

func compatible(a, b *coordinate.Coordinate) bool { return b != nil && a.IsCompatibleWith(b) }

// nodePart leads from the addresses of Consul's interface, which has a page for each part of a node, to
// that part of the page.
func nodePart(r *pageRequest) (any, error) {
	switch part := r.Part("part"); part {
	case "round-trip-time":
		return nil, redirect(r.Link("nodes", r.Part("name")) + "#rtt")
	case "health-checks", "service-instances", "rtt", "lock-sessions", "metadata":
		return nil, redirect(r.Link("nodes", r.Part("name")) + "#" + part)
	default:
		return noPage(r)
	}
}
