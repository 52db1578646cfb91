package credentials

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestCommands(t *testing.T) {
	const id, rotated = "n4kq7xw2bdfe", "These nodes are behind, and will catch up when they return: c1\n"
	token := (&enroll.Token{ID: id, Secret: "SECRET", Pin: "p", Servers: []string{"s"}, Datacenter: "dc1"}).Encode()
	responses := map[string]string{
		"PUT " + tokensPath: `{"ID":"` + id + `","Token":"the-token","Server":true}`,
		"GET " + tokensPath: `[{"ID":"a","Expires":"2999-01-01T00:00:00Z","Uses":3,"Description":"x\ny"},
			{"ID":"b","Server":true,"Expires":"2999-01-01T00:00:00Z","Uses":2,"MaxUses":2},{"ID":"c","Expires":"2001-01-01T00:00:00Z"}]`,
		"DELETE /v1/join-token/" + id: "",
		"GET " + credentialsPath: `{"CAPin":"pin","CAExpires":"2999-01-01T00:00:00Z","GossipKeyCreated":"2001-01-01T00:00:00Z","Nodes":[
			{"Node":"c1","Member":"left","Enrolled":"2001-01-01T00:00:00Z","JoinTokenID":"a"},{"Node":"c2","Member":"failed"}]}`,
		"PUT " + credentialsPath + "/rotate":        "",
		"DELETE " + credentialsPath + "/node/s2":    `{"Server":true,"RevokedJoinTokenID":"b"}`,
		"DELETE " + credentialsPath + "/node/web":   `{}`,
		"DELETE " + credentialsPath + "/node/c1":    `{}`,
		"DELETE " + credentialsPath + "/node/old":   "!404 Invalid URL path",
		"DELETE " + credentialsPath + "/node/plain": "!409 not secure",
	}
	// A command without output must fail. request is part of the last request; empty: there is none.
	for _, tt := range []struct{ line, stdout, stderr, request string }{
		{"join-token create -server -uses=2", "the-token\n", "consul agent -server -join-token-file", `"TTL":"1h0m0s","MaxUses":2`},
		{"join-token create -ephemeral", "the-token\n", "It expires", `"TTL":"","MaxUses":0,"FailedTTL":"1m0s"`},
		{"join-token create -ephemeral -ttl=2h -failed-ttl=5s", "the-token\n", "It expires", `"TTL":"2h0m0s","MaxUses":0,"FailedTTL":"5s"`},
		{"join-token create -failed-ttl=5s", "", "only with -ephemeral", ""},
		{"join-token create -ephemeral -failed-ttl=0", "", "positive -failed-ttl", ""},
		{"join-token create -ttl=0", "", "positive -ttl", ""},
		{"join-token list", `ID  Type    Status   Uses  Expires               Description
a   client  valid    3     2999-01-01T00:00:00Z  x\ny
b   server  used up  2/2   2999-01-01T00:00:00Z
c   client  expired  0     2001-01-01T00:00:00Z
`, "", tokensPath},
		{"join-token revoke " + id, "Revoked join token " + id + ".\n", "", id},
		{"join-token revoke " + token, "Revoked join token " + id + ".\n", "", id},
		{"join-token revoke " + token[1:], "", "neither", ""},
		{"join-token revoke " + token[:len(token)-5], "", "neither", ""},
		{"credentials list", `CA pin:      pin
CA expires:  2999-01-01T00:00:00Z
Gossip key:  in use since 2001-01-01T00:00:00Z
Rotation:    none

Node  Type    Status  Keys          Enrolled              Join Token
c1    client  left    behind        2001-01-01T00:00:00Z  a
c2    -       failed  not enrolled  -                     -
`, "", credentialsPath},
		{"credentials rotate-gossip-key", "Rotated the gossip key.\n" + rotated, "", "GET"},
		{"credentials rotate-ca -detach -skip=a -skip=b", "The leader is rotating the CA; `consul credentials list` shows the progress.\n", "",
			`{"CA":true,"GossipKey":false,"Skip":["a","b"]}`},
		{"credentials remove s2", `Removed server s2, and revoked its certificate and ACL tokens.
Revoked join token b, which it used to join. Machines that share it need a new one to join.
The machine's disk still holds the cluster's secrets, including all ACL tokens: erase it, or replace them.
Rotated the CA and gossip key.
` + rotated, "", "GET"},
		{"credentials remove -detach -keep-join-token web", "Removed client web, and revoked its certificate and ACL tokens.\n" +
			"The leader is rotating the gossip key; `consul credentials list` shows the progress.\n", "", "web?keep-join-token"},
		{"credentials remove c1", "Removed client c1, and revoked its certificate and ACL tokens.\nRotated the gossip key.\n", "", "GET"},
		{"credentials remove old", "", "runs HashiCorp Consul", "DELETE"},
		{"credentials remove plain", "", "Error removing the node: not secure", "DELETE"},
		{"credentials remove a/../s2", "", "not a node name", ""},
	} {
		status, stdout, stderr, requests := clitest.Run(t, Commands, tt.line, responses)
		if (status == 0) != (tt.stdout != "") || stdout != tt.stdout || !strings.Contains(stderr, tt.stderr) || strings.Contains(stderr, token[20:60]) {
			t.Errorf("%s: status %d\n%s%s", tt.line, status, stdout, stderr)
		}
		if (requests == nil) != (tt.request == "") || requests != nil && !strings.Contains(requests[len(requests)-1], tt.request) {
			t.Errorf("%s sent %q", tt.line, requests)
		}
	}
}

func TestSkipIsAdvisedOnlyIfItWorks(t *testing.T) {
	s := &credentialrpc.Status{Nodes: []credentialrpc.NodeStatus{{Node: "s2", Server: true, Enrolled: time.Now(), Member: "failed", Awaited: true}}}
	for _, keys := range []credentialrpc.Keys{{CA: true}, {GossipKey: true}} {
		if text := formatAwaited(s, keys); strings.Contains(text, "-skip") == keys.CA {
			t.Errorf("%+v: %s", keys, text)
		}
	}
}

// phase is an agent's behaviour for ten seconds. The code 0 is a failed connection.
type phase struct {
	code   int
	status credentialrpc.Status
}

// timeline is an agent that goes through phases, and stays in the last one.
type timeline struct {
	began  time.Time
	phases []phase
}

func (l timeline) RoundTrip(r *http.Request) (*http.Response, error) {
	now := l.phases[min(int(time.Since(l.began)/(10*time.Second)), len(l.phases)-1)]
	if now.code == 0 || r.Context().Err() != nil {
		return nil, errors.New("no connection")
	}
	w := httptest.NewRecorder()
	w.WriteHeader(now.code)
	err := json.NewEncoder(w).Encode(now.status)
	return w.Result(), err
}

func TestProgress(t *testing.T) {
	ca, gossip := credentialrpc.Keys{CA: true}, credentialrpc.Keys{GossipKey: true}
	rotating := func(r credentialrpc.Rotation) phase {
		return phase{200, credentialrpc.Status{Rotation: r, Nodes: []credentialrpc.NodeStatus{
			{Node: "s1", Enrolled: time.Now(), Member: "alive", Current: true},
			{Node: "c1", Enrolled: time.Now(), Member: "failed", Awaited: true},
			{Node: "c2", Member: "alive", Awaited: true},
		}}}
	}
	running, done := rotating(credentialrpc.Rotation{Step: credentialrpc.Activate, Keys: ca}), phase{code: 200}
	queued := rotating(credentialrpc.Rotation{Step: credentialrpc.Retire, Keys: gossip, Queued: ca})
	other := rotating(credentialrpc.Rotation{Step: credentialrpc.Distribute, Keys: gossip})
	const progress, rotated = "Rotating the CA, step 2 of 3 (activate): 1 of 3 nodes\n", "Rotated the CA.\n"
	for name, tt := range map[string]struct {
		phases []phase
		stdout string
		stderr []string // each appears once
	}{
		"awaited nodes": {[]phase{running, done}, progress + rotated,
			[]string{"c1 (failed)", "c2 (not enrolled)", "rotate-ca -skip=", "remove -keep-join-token NODE"}},
		"queued": {[]phase{queued, running, other},
			"Rotating the gossip key, step 3 of 3 (retire): 1 of 3 nodes; next: a new CA\n" + progress + rotated, nil},
		"election at the start": {[]phase{{code: 500}, done}, rotated, []string{"retrying"}},
		"restart":               {[]phase{running, {code: 503}, {}, {code: 500}, running, done}, progress + rotated, []string{"retrying"}},
		"wrong address":         {[]phase{{}, done}, "", []string{"Error starting the rotation"}},
		"agent is gone":         {[]phase{running, {}}, progress, []string{"Error reading the progress", "rotation continues"}},
		"denied":                {[]phase{running, {code: 403}, done}, progress, []string{"403", "rotation continues"}},
		"interrupted":           {[]phase{running}, progress, []string{"resume with `consul credentials rotate-ca`"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			agent, err := api.NewClient(&api.Config{Address: "agent.invalid", HttpClient: &http.Client{Transport: timeline{time.Now(), tt.phases}}})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*outageTimeout)
			defer cancel()
			ui := hcli.NewMockUi()
			status := newRotateCACommand(ui).(*rotateCommand).rotate(ctx, agent)
			if stdout := ui.OutputWriter.String(); stdout != tt.stdout || (status == 0) != strings.HasSuffix(stdout, rotated) {
				t.Errorf("%s: status %d\n%s", name, status, stdout)
			}
			for _, want := range tt.stderr {
				if strings.Count(ui.ErrorWriter.String(), want) != 1 {
					t.Errorf("%s: want %q once in\n%s", name, want, ui.ErrorWriter)
				}
			}
		})
	}
}
