package histories

import (
	"encoding/json"
	"fmt"
	"os"
	"syscall"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// config is an agent's configuration file.
type config struct {
	Server          bool              `json:"server"`
	BootstrapExpect int               `json:"bootstrap_expect,omitempty"`
	Bootstrap       bool              `json:"bootstrap,omitempty"`
	ReadReplica     bool              `json:"read_replica,omitempty"`
	LeaveOnTerm     bool              `json:"leave_on_terminate,omitempty"`
	NodeID          string            `json:"node_id,omitempty"`
	NodeMeta        map[string]string `json:"node_meta,omitempty"`
	Secure          bool              `json:"secure,omitempty"`
	JoinTokenFile   string            `json:"join_token_file,omitempty"`
	ReapAfter       string            `json:"advertise_reconnect_timeout,omitempty"`
	RetryJoin       []string          `json:"retry_join"`
	Autopilot       autopilot         `json:"autopilot,omitzero"`
	Service         service           `json:"service,omitzero"`
}

type service struct {
	Name  string `json:"name"`
	Token string `json:"token"`
}

type autopilot struct {
	ZoneTag string `json:"redundancy_zone_tag"`
}

// timing joins and promotes servers quickly.
const timing = `
retry_interval = "1s"
autopilot { server_stabilization_time = "1s", last_contact_threshold = "2s" }
raft_logstore { wal { segment_size_mb = 1 } }`

// detection finds failed agents quickly, but keeps a busy test machine from causing elections. Slow servers must work with the defaults.
const detection = `
gossip_lan { probe_interval = "500ms", probe_timeout = "250ms" }
performance { raft_multiplier = 1 }`

func fixedID(name story.Name) string {
	return fmt.Sprintf("11111111-1111-1111-1111-%012x", string(name))
}

// configure writes a node's configuration file.
func (r *run) configure(m *machine) {
	shape := r.story.Shape
	c := config{Server: !m.name.IsClient(), RetryJoin: r.retryJoin(m), LeaveOnTerm: shape.LeaveOnTerminate}
	c.ReadReplica = shape.Replicas > 0 && c.Server && !m.name.MayVote() && m.name != story.Neighbour
	if m.founder {
		c.Secure, c.Bootstrap = true, r.founding || shape.Recipe != story.JoinTokens
	} else if shape.Secure {
		c.JoinTokenFile = r.tokenFile(c.Server)
	}
	switch {
	case m.settings.Bootstrap && shape.Recipe == story.Single:
		c.BootstrapExpect = 1
	case m.settings.Bootstrap:
		c.Bootstrap = true
	case c.Server && !c.ReadReplica && shape.BootstrapExpect() > 0:
		c.BootstrapExpect = m.bootstrapExpect
	}
	if shape.Ephemeral && !c.Server { // a replacement must also have the service
		c.Service = service{"web", r.token}
	}
	if shape.Reaping && !c.Server {
		c.ReapAfter = "1s"
	}
	if shape.FixedIDs {
		c.NodeID = fixedID(m.name)
	}
	if shape.Zones && c.Server {
		c.NodeMeta, c.Autopilot.ZoneTag = map[string]string{"zone": m.name.Zone()}, "zone"
	}
	text, err := json.Marshal(c)
	agenttest.Check(r.t, err)
	agenttest.Check(r.t, os.WriteFile(m.configFile()+".new", text, 0o600))
	agenttest.Check(r.t, os.Rename(m.configFile()+".new", m.configFile())) // the agent may be reading it
}

// retryJoin returns the present addresses of the recipe's servers, as a DNS name or a cloud tag would. A repointed server gets the
// second cluster's address instead, and both if it starts, because it may have no other way to find its own.
func (r *run) retryJoin(m *machine) (addresses []string) {
	if m.name == story.Neighbour || m.seeds != nil {
		return m.seeds
	}
	recipe := r.story.Shape.Recipe
	switch {
	case r.founding:
		return []string{}
	case m.settings.ListsAll:
	case recipe.HasHub() && !m.settings.Bootstrap:
		return []string{r.ip(story.First)}
	default:
		return []string{}
	}
	if m.repointed {
		addresses = append(addresses, r.ip(story.Neighbour))
		if !m.process.Ended() {
			return addresses
		}
	}
	for _, server := range r.model.Names(func(n *model.Node) bool { return !n.Name.IsClient() && !n.Destroyed }) {
		addresses = append(addresses, r.ip(server))
	}
	return addresses
}

// repoint makes a node's retry_join name the second cluster, or its own again.
func (r *run) repoint(m *machine, away bool) {
	m.repointed = away
	r.reload(m)
}

// reload updates a running node's configuration.
func (r *run) reload(m *machine) {
	r.configure(m)
	switch {
	case m.process.awaitReady(0) == nil: // SIGHUP would kill a process that has no handler yet
		m.process.Signal(syscall.SIGHUP)
	case r.story.Shape.Secure && !m.process.Ended(): // it cannot reload while it waits to enroll
		m.kill()
		r.launch(m)
	}
}
