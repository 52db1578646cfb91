package ui

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func secureHandler(api http.Handler) http.Handler {
	return New(Config{API: api, Datacenter: "dc1", ACLs: true, Secure: true})
}

func TestEnrollment(t *testing.T) {
	const page = "/ui/dc1/acls/enrollment"
	api, now := cluster("web"), time.Now()
	api.answers["/v1/operator/credentials"] = credentialrpc.Status{
		Rotation: credentialrpc.Rotation{Step: credentialrpc.Distribute, Keys: credentialrpc.Keys{GossipKey: true}, Since: now, Queued: credentialrpc.Keys{CA: true}},
		Nodes: []credentialrpc.NodeStatus{
			{Node: "s1", Server: true, Enrolled: now, Member: "alive", Current: true},
			{Node: hostile, Ephemeral: true, Enrolled: now, Member: "failed", Awaited: true, JoinTokenID: "forclients"},
			{Node: "old", Member: "alive"},
		},
	}
	api.answers["/v1/join-tokens"] = []credentialrpc.JoinToken{
		{ID: "forservers", Server: true, Uses: 2, MaxUses: 2, Expires: now.Add(time.Hour), Token: "s3cret"},
		{ID: "forclients", Description: hostile, FailedTTL: time.Hour, Uses: 7},
	}
	text := get(secureHandler(api), page).Body.String()
	inOrder(t, text, `aria-current="page">Enrollment|gossip key: step "distribute"|queued: CA|forservers|>server<|used up|2/2|forclients|ephemeral client|expired|7<|`+
		`>s1<|>server<|current|ephemeral client|failed|behind, awaited|forclients|>old<|not enrolled`)
	if staysText(t, text); strings.Contains(text, "s3cret") || strings.Contains(text, `method="post"`) {
		t.Errorf("the page has a secret or a form:\n%s", text)
	}
	if text := get(secureHandler(api), page+"?filter=forclients").Body.String(); strings.Contains(text, "forservers") || strings.Contains(text, ">s1<") {
		t.Errorf("the search finds too much:\n%s", text)
	}
	inOrder(t, get(handler(api), page).Body.String(), "not part of a secure cluster")
}

func TestFirstTokenOfSecureCluster(t *testing.T) {
	api := agents("web")
	api.answers[summariesPath], api.answers["/v1/acl/tokens"] = []wire.ServiceSummary{}, "403 Permission denied: anonymous token lacks permission 'acl:read'"
	for _, page := range []string{"/ui/dc1/overview", "/ui/dc1/acls/tokens"} {
		inOrder(t, get(handler(api), page).Body.String(), "acls/bootstrap")
		if text := get(secureHandler(api), page).Body.String(); strings.Contains(text, "bootstrap") || strings.Contains(text, "create the first") {
			t.Errorf("%s offers to bootstrap a secure cluster:\n%s", page, text)
		}
	}
	for _, page := range []string{"/ui/dc1/overview", "/ui/~/login"} {
		inOrder(t, get(secureHandler(api), page).Body.String(), "management.token")
		if strings.Contains(get(handler(api), page).Body.String(), "management.token") {
			t.Errorf("%s names a file that only secure clusters have", page)
		}
	}
}

func TestTokensOfAgents(t *testing.T) {
	const issued = "Agent token of node n (replaced if deleted)"
	node := wire.ACLIdentities{NodeIdentities: []*wire.ACLNodeIdentity{{NodeName: "n", Datacenter: "dc1"}}}
	admin := []wire.ACLLink{{ID: wire.ACLPolicyGlobalManagementID}}
	api := cluster("web")
	api.answers["/v1/acl/tokens"] = []*wire.ACLToken{
		{AccessorID: "own-agent", Description: issued, ACLIdentities: node},
		{AccessorID: "own-dns", Description: issued, Policies: []wire.ACLLink{{Name: enroll.DNSPolicy.Name}}},
		{AccessorID: "user-admin", Description: issued, Policies: admin},
		{AccessorID: "user-both", Description: issued, Policies: admin, ACLIdentities: node},
		{AccessorID: "user-node", ACLIdentities: node},
	}
	text := get(secureHandler(api), "/ui/dc1/acls/tokens").Body.String()
	if inOrder(t, text, "user-admin|user-both|user-node|Not listed: 2 tokens|?all=1"); strings.Contains(text, "own-") {
		t.Errorf("the list has the agents' own tokens:\n%s", text)
	}
	for _, query := range []string{"?all=1", "?filter=agent"} {
		inOrder(t, get(secureHandler(api), "/ui/dc1/acls/tokens"+query).Body.String(), "own-agent|own-dns|user-admin")
	}
	inOrder(t, get(handler(api), "/ui/dc1/acls/tokens").Body.String(), "own-agent")
}

func TestEnrollmentNamesItsCommands(t *testing.T) {
	api := agents("web")
	api.answers["/v1/operator/credentials"], api.answers["/v1/join-tokens"] = struct{}{}, []map[string]string{{"ID": "a1"}}
	inOrder(t, get(secureHandler(api), "/ui/dc1/acls/enrollment").Body.String(), "a1|consul join-token create|consul join-token revoke ID")
}
