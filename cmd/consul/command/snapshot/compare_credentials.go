package snapshot

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// waitingCredentials returns stand-ins for the records of secure servers that wait for a restore, and so save no snapshot. Such servers
// cannot have rotated a key, enrolled a client agent or deleted their management token. It returns nil if they are not secure.
func waitingCredentials(ctx context.Context, agent *api.Client) ([]byte, error) {
	var status credentialrpc.Status
	var tokens []credentialrpc.JoinToken
	options := new(api.QueryOptions).WithContext(ctx)
	_, err := agent.Raw().Query("/v1/operator/credentials", &status, options)
	if err == nil {
		_, err = agent.Raw().Query("/v1/join-tokens", &tokens, options)
	}
	if wire.Matches(err, credentialrpc.ErrNotSecure) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	const unknown = "unknown"
	cluster := &enroll.Cluster{ID: unknown, FirstCA: status.CAPin, Roots: []string{unknown}, GossipKeys: []string{unknown}}
	objects := state.Amendment{Tokens: []wire.ACLToken{{AccessorID: cluster.ManagementAccessor(), SecretID: unknown}}}
	var initial enroll.Inherited
	for _, t := range tokens {
		objects.Metadata = append(objects.Metadata, *enroll.Tokens.Put(t.ID, &enroll.StoredToken{JoinToken: t}).Entry)
		if t.CreatedBy == "" {
			cluster.Inherited, initial.JoinTokens = &initial, append(initial.JoinTokens, t.ID)
		}
	}
	objects.Metadata = append(objects.Metadata, *enroll.Clusters.Put("", cluster).Entry)
	return objects.Records(1)
}

// validCredentials holds the credentials that work in a state, once any running rotation has finished.
type validCredentials struct {
	cluster          *enroll.Cluster // nil if it is not secure
	management       bool            // the first management token exists
	joinTokens       map[string]string
	servers, clients map[string]string // from identities to names
}

func credentialsIn(view *state.View) (validCredentials, error) {
	v := validCredentials{joinTokens: map[string]string{}, servers: map[string]string{}, clients: map[string]string{}}
	cluster, errCluster := enroll.Clusters.Get(view, "")
	tokens, errTokens := enroll.Tokens.All(view)
	nodes, errNodes := enroll.Nodes.All(view)
	if cluster != nil {
		v.cluster, v.management = cluster.Settled(), view.ACLTokenByAccessor(nil, cluster.ManagementAccessor()) != nil
	}
	for _, t := range tokens {
		if time.Now().Before(t.Expires) && (t.MaxUses == 0 || t.Uses < t.MaxUses) {
			v.joinTokens[t.ID] = t.ID + " (" + credentialrpc.Role(t.Server, t.FailedTTL > 0) + ")"
		}
	}
	for _, n := range nodes {
		switch {
		case enroll.Removed.Has(view, n.Identity):
		case n.Server:
			v.servers[n.Identity] = n.Name
		default:
			v.clients[n.Identity] = n.Name
		}
	}
	return v, errors.Join(errCluster, errTokens, errNodes)
}

// credentialNotes names the credentials of a secure snapshot that a restore would not give back, the credentials that it would keep
// in addition, and the current credentials that it would revoke.
func credentialNotes(beforeView, savedView, afterView *state.View) (notes []string, err error) {
	before, errBefore := credentialsIn(beforeView)
	saved, errSaved := credentialsIn(savedView)
	after, errAfter := credentialsIn(afterView)
	if err := errors.Join(errBefore, errSaved, errAfter); err != nil || saved.cluster == nil {
		return nil, err
	}
	if after.cluster == nil {
		return []string{"These servers are not secure, so they would drop the agent CA, the gossip key, the join tokens and all enrollments"}, nil
	}
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	list := func(heading string, these, except map[string]string) {
		names := namesExcept(these, except)
		note(names != "", heading+": "+names)
	}
	other := saved.cluster.ID != after.cluster.ID
	unrelated := other && !before.cluster.Continues(saved.cluster)
	newCA := !slices.Equal(saved.cluster.Roots, after.cluster.Roots)
	note(newCA, "The servers would keep their agent CA instead of the snapshot's")
	note(newCA && unrelated, "They were not created from the same server.token, so each client agent needs a new join token, and each proxy the new CA")
	note(!slices.Equal(saved.cluster.GossipKeys, after.cluster.GossipKeys), "The servers would keep their gossip key instead of the snapshot's")
	note(unrelated && after.management, "The servers' own management.token would stay valid")
	note(!unrelated && saved.management && !after.management, "The token in management.token would stay deleted")
	note(before.management && !after.management, "The token in management.token would stop working, because it was deleted before the snapshot. "+
		"Make sure that you have a management token from the snapshot; `consul snapshot decode` shows their secrets")
	list("Join tokens in the snapshot that would not work", saved.joinTokens, after.joinTokens)
	list("Current join tokens that would stop working", before.joinTokens, after.joinTokens)
	list("Join tokens that are not in the snapshot, and would stay valid", after.joinTokens, saved.joinTokens)
	list("Former servers, as opposed to new ones with the same names, whose credentials would not work", saved.servers, after.servers)
	list("Client agents in the snapshot whose credentials would not work", saved.clients, after.clients)
	list("Current client agents that would be removed", before.clients, after.clients)
	list("Client agents that are not in the snapshot, and would stay enrolled", after.clients, saved.clients)
	note(other, "The snapshot lacks later changes on its servers: repeat each later revocation, removal and rotation, and replace later join tokens")
	return notes, nil
}

func namesExcept(these, except map[string]string) string {
	var names []string
	for key, name := range these {
		if except[key] == "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
