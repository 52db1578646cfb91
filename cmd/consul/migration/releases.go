package migration

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/versions"
	"github.com/actor-consul/consul/messages"
)

// hasOldDefaults reports whether an agent has Consul's defaults. release is its version of this program, and is empty for Consul.
func hasOldDefaults(release string) bool { return versions.Of(release).Before(versions.Of("0.10")) }

// releases records which agents have this release's defaults. The zero value is for unknown members, which may all have the old ones.
type releases struct {
	serversCurrent, clientsCurrent bool
	earlierNodes                   map[string]bool // they run an earlier release of this program
}

// releasesOf classifies the members that have not left. complete is false if ACLs hide some members.
func releasesOf(members []*api.AgentMember, complete bool) releases {
	known := complete && len(members) > 0
	r := releases{serversCurrent: known, clientsCurrent: known, earlierNodes: map[string]bool{}}
	for _, m := range members {
		release := m.Tags[messages.VersionTag]
		if !hasOldDefaults(release) {
			continue
		}
		r.earlierNodes[m.Name] = release != ""
		if m.IsConsulServer() {
			r.serversCurrent = false
		} else {
			r.clientsCurrent = false
		}
	}
	return r
}

// allCurrent reports whether the changed defaults are already in effect on every agent.
func (r releases) allCurrent() bool { return r.serversCurrent && r.clientsCurrent }
