package histories

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// agreementTimeout exceeds the product's own delays: a name is reserved, and a removed peer is kept out, for up to a minute.
const agreementTimeout = 2 * agenttest.Patience

func (r *run) checkAgreement() *violation {
	err := r.awaitAgreement()
	return cmp.Or(r.checkAlive(), r.checkApart(), r.checkVotersKept(), violated(converges, err))
}

// awaitAgreement waits until the cluster is whole. All nodes must be running, retired or destroyed.
func (r *run) awaitAgreement() error {
	keys, all := r.writer.acknowledged(), r.working(anyNode)
	conditions := []func(*process) error{
		r.forgetRetired,
		r.removeAsAdvised,
		r.hasAllPeers,
		r.seesAllMembers,
		func(p *process) error { return sameLeader(p, all[0]) },
		func(p *process) error { return hasKeys(p, keys) },
		r.seesAllServices,
		r.resolvesAllServices,
		r.isClean,
	}
	var noted string
	return eventually(agreementTimeout, func() error {
		err := firstFailure(conditions, all)
		if fmt.Sprint(err) != noted {
			noted = fmt.Sprint(err)
			r.journal.note("agreement: %s", noted)
		}
		return err
	})
}

func firstFailure(conditions []func(*process) error, all []*process) error {
	for _, holds := range conditions {
		for _, p := range all {
			err := holds(p)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// forgetRetired completes the removal of the retired nodes, as the manual describes it. One agent does that for all.
func (r *run) forgetRetired(p *process) error {
	if p != r.working(anyNode)[0] {
		return nil
	}
	for _, name := range r.model.Names((*model.Node).Retired) {
		// Both requests fail once the node is unknown. If they fail earlier, the other conditions show it.
		err := p.operate(http.MethodPut, "agent/force-leave/"+r.nodeName(name), "")
		if err != nil {
			r.removeForgottenPeer(p, name)
		}
		if r.story.Shape.Secure {
			_ = p.operate(http.MethodDelete, "operator/credentials/node/"+string(name)+"?keep-join-token=true", "")
		}
	}
	return nil
}

// removeForgottenPeer follows the status's remedy for a server that gossip no longer knows, as after a restart of all servers.
func (r *run) removeForgottenPeer(via *process, name story.Name) {
	peers, _ := peerSet(via) // after an error here or below, hasAllPeers fails
	for _, p := range peers {
		if strings.HasPrefix(p.Address, r.ip(name)+":") {
			_ = via.operate(http.MethodDelete, "operator/raft/peer?id="+p.ID, "")
		}
	}
}

func (r *run) hasAllPeers(p *process) error {
	if p != r.working(anyNode)[0] {
		return nil
	}
	peers, err := r.committedPeers(p)
	if err != nil {
		return err
	}
	if peers.Lost > 0 || slices.ContainsFunc(peers.Voters, func(name story.Name) bool { return !r.model.Node(name).Up || !name.MayVote() }) {
		return fmt.Errorf("the peer set has voters that are gone, or read replicas: %+v", peers)
	}
	return r.incomplete(peers)
}

func (r *run) seesAllMembers(p *process) error {
	members, err := get[[]api.AgentMember](p, "agent/members")
	if err != nil {
		return err
	}
	for _, n := range r.model.Nodes {
		alive := r.isAlive(members, n.Name)
		if alive != n.Up {
			return fmt.Errorf("%s sees %s as alive at %s: %t", p.Name, n.Name, r.ip(n.Name), alive)
		}
	}
	return nil
}

func sameLeader(p, other *process) error {
	leader, err := get[string](p, "status/leader")
	otherLeader, otherErr := get[string](other, "status/leader")
	if leader == "" || leader != otherLeader {
		return errors.Join(fmt.Errorf("%s has the leader %q, and %s has %q", p.Name, leader, other.Name, otherLeader), err, otherErr)
	}
	return nil
}

func hasKeys(p *process, keys model.Keys) error {
	found, err := writtenKeys(p, "stale")
	if err != nil {
		return err
	}
	return lacks(p, keys, found)
}

func (r *run) seesAllServices(p *process) (err error) {
	for _, name := range r.model.Names(func(n *model.Node) bool { return n.Up && n.Name.IsClient() }) {
		err = errors.Join(err, offersService(p, r.nodeName(name)))
	}
	return err
}

// isClean checks the status, and that no rotation is running. After a rejected merge, the status rightly reports the second cluster. It may
// also report slow disks.
func (r *run) isClean(p *process) error {
	slow := r.story.Shape.SlowDisks && r.slowness.Err() == nil
	if slow || r.model.Merged || r.model.Count(r.model.RunsConsul) > 0 {
		return nil
	}
	err := r.problems(p)
	if err != nil || !r.story.Shape.Secure {
		return err
	}
	credentials, err := get[struct{ Rotation struct{ Step string } }](p, "operator/credentials")
	if credentials.Rotation.Step != "" {
		return fmt.Errorf("a rotation is at the step %s", credentials.Rotation.Step)
	}
	return err
}
