package enroll

import (
	"crypto/subtle"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxSkew is how far a new agent's clock may differ from the leader's. Certificates are backdated by more.
	maxSkew = 5 * time.Minute
	// minSecret is the length of a secret from crypto/rand.Text.
	minSecret = 26
)

// The name becomes part of an ACL rule and of a certificate.
var (
	validName   = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)
	validNodeID = lazyregexp.New(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
)

// CheckName returns an error if a secure cluster does not accept a node name.
func CheckName(node string) error {
	if !validName().MatchString(node) {
		return credentialrpc.Rejectf("a node name must have 1 to 128 letters, digits, dots, dashes or underscores; set one with -node")
	}
	return nil
}

// Admit decides whether an agent may enroll. It returns the node's record, and the join token with this use counted. The token is nil
// for a server that already belongs to the cluster.
func Admit(view *state.View, msg *credentialrpc.Sync, now time.Time) (*Node, *StoredToken, error) {
	r := &msg.Request
	if r.Now.Sub(now).Abs() > maxSkew { // first, because a leader's wrong clock also makes tokens look expired
		return nil, nil, fmt.Errorf("this machine's clock differs from the leader's by %v; %s", r.Now.Sub(now).Round(time.Minute), clockRemedy)
	}
	node := &Node{Name: r.Node, NodeID: r.NodeID, Identity: Identity(r.Node, r.Secret.Reveal()), Server: r.Server, Enrolled: now}
	var token *StoredToken
	if !msg.Privileged || !r.Server || r.JoinTokenID != "" {
		var err error
		if token, err = useToken(view, r, node.Identity, now); err != nil {
			return nil, nil, err
		}
		node.JoinTokenID, node.FailedTTL = token.ID, token.FailedTTL
	}
	if err := checkNode(view, msg, node); err != nil {
		return nil, nil, err
	}
	return node, token, nil
}

// Recognizes reports whether a request has the secret of an enrolled node or of a stored join token. It authorizes nothing.
func Recognizes(view *state.View, r *credentialrpc.SyncRequest) bool {
	node, _ := Nodes.Get(view, r.Node) // the issuer reports damaged records
	token, _ := Tokens.Get(view, r.JoinTokenID)
	return node != nil && node.Identity == Identity(r.Node, r.Secret.Reveal()) || token.matches(r)
}

// matches reports whether the token exists, and the request has its secret.
func (t *StoredToken) matches(r *credentialrpc.SyncRequest) bool {
	return t != nil && subtle.ConstantTimeCompare([]byte(t.Hash), []byte(Hash(r.JoinSecret.Reveal()))) == 1
}

const clockRemedy = "synchronize the clocks, for example with `timedatectl set-ntp true`"

func useToken(view *state.View, r *credentialrpc.SyncRequest, applicant string, now time.Time) (*StoredToken, error) {
	t, err := Tokens.Get(view, r.JoinTokenID)
	remedy := "create a token with `consul join-token create`"
	switch {
	case r.Server:
		remedy = "create a token with `consul join-token create -server`"
	case t.matches(r) && t.FailedTTL > 0:
		remedy = fmt.Sprintf("create a token with `consul join-token create -ephemeral -failed-ttl=%v`", t.FailedTTL)
	case !t.matches(r):
		remedy += " (with -ephemeral for an ephemeral node)"
	}
	switch {
	case err != nil:
		return nil, err
	case r.JoinTokenID == "":
		return nil, credentialrpc.Rejectf("the cluster does not know this agent; %s, and put it in the agent's -join-token-file", remedy)
	case !t.matches(r):
		return nil, credentialrpc.Rejectf("the join token is wrong, was revoked, or expired long ago; %s", remedy)
	case !now.Before(t.Expires):
		return nil, credentialrpc.Rejectf("the join token expired at %s; %s", t.Expires.UTC().Format(time.RFC3339), remedy)
	case r.Server && !t.Server:
		return nil, credentialrpc.Rejectf("the join token is for client agents; omit -server, or %s", remedy)
	case t.Server && !r.Server:
		return nil, credentialrpc.Rejectf("the join token is for servers; add -server, or %s", remedy)
	case slices.Contains(t.UsedBy, applicant):
		return t, nil
	case t.MaxUses > 0 && t.Uses >= t.MaxUses:
		return nil, credentialrpc.Rejectf("the join token is used up (%d of %d uses); %s", t.Uses, t.MaxUses, remedy)
	}
	if t.Uses++; t.MaxUses > 0 {
		t.UsedBy = append(t.UsedBy, applicant)
	}
	return t, nil
}

// OwnsEntry reports whether an agent may take the catalog entry that gossip has created for its name and node ID. That can happen before it
// enrolls: an ephemeral node keeps its gossip key, and after a restore, agents gossip about clients that the backup lacks.
//
// closed means that all agents must enroll, and returning that this one has had a certificate for the name. One of them is enough for an
// entry that has only the leader's checks. A returning agent can also have registered services, through a server that lags.
//
// In a closed cluster, an agent with another ID may take an agent's failed entry that holds nothing, because gossip may have forgotten it.
func OwnsEntry(view *state.View, name, id string, closed, returning bool) bool {
	_, registered := view.NodeServices(nil, name)
	_, serf := view.NodeCheck(nil, name, wire.SerfCheckID)
	if registered == nil || serf == nil {
		return false
	}
	_, checks := view.NodeChecks(nil, name)
	byAgent := func(c *wire.HealthCheck) bool { return c.CheckID != wire.SerfCheckID && !healthtag.IsCheck(c.CheckID) }
	bare := len(registered.Services) == 0 && !slices.ContainsFunc(checks, byAgent)
	switch {
	case !identity.Equal(registered.Node.ID, id):
		_, sessions := view.NodeSessions(nil, name)
		return closed && bare && serf.Status == wire.HealthCritical && registered.Node.ID != "" && len(sessions) == 0
	case bare:
		return closed || returning
	default:
		return closed && returning
	}
}

// HeldError means that the name belongs to a node that loses it once it is gone, so the agent keeps trying.
type HeldError struct{ Holder *Node }

// Error implements error.
func (e *HeldError) Error() string {
	return fmt.Sprintf("the node name %s is in use, and becomes free when that node has left, or some time after it has failed; "+
		"if that node should keep running, set a different name with -node", e.Holder.Name)
}

// checkNode rejects a name or ID that is invalid, or belongs to a different machine.
func checkNode(view *state.View, msg *credentialrpc.Sync, node *Node) error {
	r := &msg.Request
	if err := CheckName(r.Node); err != nil {
		return err
	}
	if len(r.Secret) < minSecret || !validNodeID().MatchString(r.NodeID) {
		return credentialrpc.Rejectf("the request has no valid node secret and node ID")
	}
	holder, err := Nodes.Get(view, r.Node)
	_, byName := view.Node(nil, r.Node)
	_, byID := view.NodeByID(nil, r.NodeID)
	trusted := node.Server && node.JoinTokenID != "" // that token gives full access
	foreignEntry := byName != nil && !msg.OwnsNode && (!trusted || byName != byID)
	switch {
	case err != nil:
		return err
	case holder != nil && (holder.Ephemeral() || holder.Server && trusted):
		return &HeldError{holder}
	case holder != nil:
		advice := "Machines that are replaced automatically need a token from `consul join-token create -ephemeral`"
		if node.Ephemeral() {
			advice = "That node is not ephemeral, so it keeps its name even after it has failed"
		}
		return credentialrpc.Rejectf("the node name %s is taken; set a different one with -node, "+
			"or run `consul credentials remove -keep-join-token %[1]s` if this machine replaces that node. %s", r.Node, advice)
	case foreignEntry && (node.Ephemeral() || trusted): // gossip may have brought back the predecessor's entry for a moment
		return fmt.Errorf("the node name %s is still in the catalog; if this lasts, set a different one with -node, "+
			"or run `consul force-leave -prune %[1]s` if that node is gone", r.Node)
	case foreignEntry:
		return credentialrpc.Rejectf("the node name %s is in the catalog; set a different one with -node. If it is this machine, "+
			"keep its acl.tokens.agent for this start. If that node is gone, run `consul force-leave -prune %[1]s`", r.Node)
	case byID != nil && !identity.Equal(byID.Node, r.Node):
		return credentialrpc.Rejectf("the node ID %s belongs to a different node; start with an empty data directory, and without -node-id", r.NodeID)
	}
	return nil
}
