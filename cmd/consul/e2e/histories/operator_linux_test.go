package histories

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

const transferPath = "operator/raft/transfer-leader?id="

var errNoContact = errors.New("no agent works")

// working returns the processes of the nodes that work and match, voters first.
func (r *run) working(match func(*model.Node) bool) (all []*process) {
	nodes := slices.Clone(r.model.Nodes)
	slices.SortStableFunc(nodes, func(a, b *model.Node) int { return int(b.Vote - a.Vote) })
	for _, n := range nodes {
		if n.Works() && match(n) {
			all = append(all, r.machines[n.Name].process)
		}
	}
	return all
}

func anyNode(*model.Node) bool { return true }

// contact returns an agent for an operator's request, if possible one that knows a leader. It returns nil if none works.
func (r *run) contact() *process {
	all := r.working(anyNode)
	if len(all) == 0 {
		return nil
	}
	return all[max(slices.IndexFunc(all, func(p *process) bool {
		leader, _ := get[string](p, "status/leader") // an error means that it knows none
		return leader != ""
	}), 0)]
}

func request(p *process, method, path, body string) finisher {
	return func() outcome { return outcome{rejection: p.operate(method, path, body)} }
}

func (r *run) operateOnNode(e story.Event, m *machine) (finisher, error) {
	via := r.contact()
	switch {
	case via == nil:
		return nil, errNoContact
	case e.Verb == story.ForceLeave:
		return request(via, http.MethodPut, "agent/force-leave/"+m.nodeName(), ""), nil
	case e.Verb == story.RemovePeer:
		return request(via, http.MethodDelete, "operator/raft/peer?id="+r.nodeID(m), ""), nil
	case e.Verb == story.Transfer:
		return request(via, http.MethodPost, transferPath+r.nodeID(m), ""), nil
	case e.Verb == story.Join:
		return request(m.process, http.MethodPut, "agent/join/"+r.ip(e.Others[0]), ""), nil
	case e.Verb == story.Merge:
		return request(m.process, http.MethodPut, "agent/join/"+r.ip(story.Neighbour), ""), nil
	}
	return nil, fmt.Errorf("unknown event %s", e.Verb)
}

func (r *run) operateOnCluster(verb story.Verb) (finisher, error) {
	via := r.contact()
	switch {
	case via == nil:
		return nil, errNoContact
	case verb == story.Save:
		return func() outcome { return outcome{rejection: r.save(via)} }, nil
	case verb == story.Restore:
		return func() outcome { return outcome{rejection: r.restore(via)} }, nil
	case verb == story.RotateCA:
		return request(via, http.MethodPut, "operator/credentials/rotate", `{"CA": true}`), nil
	case verb == story.RotateGossipKey:
		return request(via, http.MethodPut, "operator/credentials/rotate", `{"GossipKey": true}`), nil
	}
	return nil, fmt.Errorf("unknown event %s", verb)
}

// snapshot is the last snapshot that was saved.
type snapshot struct {
	sync.Mutex
	archive []byte
	keys    model.Keys // it contains at least these
}

func (r *run) save(via *process) error {
	keys := r.writer.acknowledged()
	archive, err := via.send(operatorTimeout, http.MethodGet, "snapshot", nil)
	if err != nil {
		return err
	}
	r.snapshot.Lock()
	defer r.snapshot.Unlock()
	r.snapshot.archive, r.snapshot.keys = archive, keys
	return nil
}

func (r *run) restore(via *process) error {
	r.snapshot.Lock()
	archive, keys := r.snapshot.archive, r.snapshot.keys
	r.snapshot.Unlock()
	r.writer.withLedger(func(l *model.Ledger) { l.BeginRestore(keys) })
	_, err := via.send(operatorTimeout, http.MethodPut, "snapshot", archive)
	if err == nil || strings.Contains(err.Error(), "nothing was restored") {
		r.writer.withLedger((*model.Ledger).EndRestore)
	}
	return err
}
