package state

import (
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Tools that sync the catalog or a key prefix write the same data repeatedly. The queries in this file detect such writes, so that they
// need no log entry. They may return false for a write that changes nothing, but never true for one that changes something or would be
// rejected.

// HasEntry reports whether KVSSet would change nothing.
func (q *Queries) HasEntry(e *wire.DirEntry) bool {
	existing := first[wire.DirEntry](q.tx, tableKVs, byID, e.Key)
	if existing == nil {
		return false
	}
	entry := q.replacement(existing, e, false)
	return sameEntry(existing, &entry)
}

// HasRegistration reports whether EnsureRegistration would change nothing.
func (q *Queries) HasRegistration(req *wire.RegisterRequest) bool {
	node := q.node(req.Node)
	if node == nil || req.PeerName != "" || req.Check != nil {
		return false
	}
	if !req.SkipNodeUpdate && !q.sameNode(node, nodeOf(req)) || req.Service != nil && !q.keepsService(req.Node, req.Service) {
		return false
	}
	for _, check := range req.Checks {
		if !identity.Equal(check.Node, req.Node) || !q.hasCheck(*check) {
			return false
		}
	}
	return true
}

// keepsService reports whether registering a service would change nothing. It does not fill in default weights for a mesh service, because
// registering one without weights may also assign virtual IPs.
func (q *Queries) keepsService(node string, s *wire.NodeService) bool {
	if s.Weights == nil && s.Kind == wire.ServiceKindTypical && !s.Connect.Native {
		s = storedService(s)
	}
	return q.hasService(node, s, true)
}

// hasCheck reports whether EnsureCheck would change nothing. It is false for a critical check, which also invalidates sessions.
func (q *Queries) hasCheck(check wire.HealthCheck) bool {
	if check.CheckID == "" || check.PeerName != "" || check.Status == "" || check.Status == wire.HealthCritical {
		return false
	}
	if check.ServiceID != "" {
		row := first[nodeService](q.tx, tableServices, byID, check.Node, check.ServiceID)
		if row == nil {
			return false
		}
		check.ServiceName, check.ServiceTags = row.Service.Service, row.Service.Tags
	}
	existing := first[wire.HealthCheck](q.tx, tableChecks, byID, check.Node, check.CheckID)
	return existing != nil && q.sameCheck(existing, &check)
}
