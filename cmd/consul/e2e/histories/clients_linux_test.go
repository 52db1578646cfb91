package histories

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// nodeName returns the name in gossip and in the catalog.
func (m *machine) nodeName() string {
	if m.renames == 0 {
		return string(m.name)
	}
	return fmt.Sprint(m.name, "-", m.renames)
}

func (r *run) nodeName(name story.Name) string { return r.machines[name].nodeName() }

// serviceDefinition returns a client agent's service. It has a check only if the story fails it.
func (r *run) serviceDefinition(m *machine) string {
	if slices.ContainsFunc(r.story.Events(), func(e story.Event) bool { return e.Verb == story.FailCheck && e.Nodes[0] == m.name }) {
		return `{"Name": "web", "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}}`
	}
	return `{"Name": "web", "Port": 80}`
}

// reap waits for Serf's reaper, which runs every 15 s.
func (r *run) reap(m *machine) finisher {
	all, name := r.working(anyNode), m.nodeName()
	return func() outcome {
		return outcome{rejection: awaitNoMember(all, func(member api.AgentMember) bool { return member.Name == name })}
	}
}

// rebuild starts an empty client agent of the second cluster on a dead machine. An installation takes longer than failure detection.
func (r *run) rebuild(m *machine) error {
	err := awaitNoMember(r.working(anyNode), func(member api.AgentMember) bool {
		return member.Name == m.nodeName() && member.Status == agenttest.Alive
	})
	if err != nil {
		return err
	}
	m.rebuilt = &machine{name: m.name, renames: m.renames, host: m.host, dir: r.t.TempDir(), seeds: []string{r.ip(story.Neighbour)}}
	r.spawn(m.rebuilt)
	return nil
}

func (r *run) countRebuilt() (count int) {
	for _, m := range r.machines {
		if m.rebuilt != nil {
			count++
		}
	}
	return count
}

// awaitNoMember waits until none of the agents lists a member that matches.
func awaitNoMember(agents []*process, match func(api.AgentMember) bool) error {
	return eventually(agenttest.Patience, func() (failures error) {
		for _, p := range agents {
			members, err := get[[]api.AgentMember](p, "agent/members")
			if i := slices.IndexFunc(members, match); i >= 0 {
				err = fmt.Errorf("%s still lists %s", p.Name, members[i].Name)
			}
			failures = errors.Join(failures, err)
		}
		return failures
	})
}
