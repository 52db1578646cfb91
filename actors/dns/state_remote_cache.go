package dns

import "github.com/actor-consul/consul/messages/wire"

// remoteResult is what another server answered: to a lookup, or to a prepared query. It
// is immutable.
type remoteResult struct {
	catalog *remoteAnswer
	query   *wire.PreparedQueryExecuteResponse
}

// cachedSize returns an answer's memory in the cache. Empty answers are not stored: queries for invented names would
// otherwise evict all others. The exceptions are names that exist only because longer
// names end in them.
func cachedSize(key lookup, result remoteResult) int {
	if result.empty() && key.kind != kindEmpty && key.name != "_tcp" && key.name != "_udp" {
		return 0
	}
	return result.memorySize() + len(key.name) + len(key.tag) + len(key.moreTags) + len(key.datacenter)
}

// empty reports whether the server has found nothing.
func (r remoteResult) empty() bool {
	return (r.query == nil || len(r.query.Nodes) == 0) && (r.catalog == nil || r.catalog.foundNode == nil && len(r.catalog.foundInstances) == 0 && r.catalog.foundName.node+r.catalog.foundName.service == "")
}

// Estimates of the memory that an instance, a check and an entry of a map need in
// addition to their texts.
const (
	instanceBytes = 2 << 10
	checkBytes    = 512
	mapEntryBytes = 128
)

// memorySize returns an estimate of the result's memory in bytes.
func (r remoteResult) memorySize() int {
	n := mapEntryBytes
	if r.catalog != nil {
		n += nodeMemory(r.catalog.foundNode)
		for i := range r.catalog.foundInstances {
			n += instanceMemory(&r.catalog.foundInstances[i])
		}
	}
	if r.query != nil {
		n += instanceBytes
		for i := range r.query.Nodes {
			n += instanceMemory(&r.query.Nodes[i])
		}
	}
	return n
}

func instanceMemory(inst *wire.CheckServiceNode) int {
	n := instanceBytes + nodeMemory(inst.Node)
	if s := inst.Service; s != nil {
		n += mapMemory(s.Meta) + mapEntryBytes*len(s.TaggedAddresses)
		for _, tag := range s.Tags {
			n += len(tag)
		}
	}
	for _, check := range inst.Checks {
		n += checkBytes + len(check.Output) + len(check.Notes)
	}
	return n
}

func nodeMemory(node *wire.Node) int {
	if node == nil {
		return 0
	}
	return mapEntryBytes*2 + mapMemory(node.Meta) + mapMemory(node.TaggedAddresses)
}

func mapMemory(m map[string]string) (n int) {
	for key, value := range m {
		n += mapEntryBytes + len(key) + len(value)
	}
	return n
}
