package supervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// namedRequests fail with an error that may repeat NAME: for lack of a permission, or else because they are invalid.
var namedRequests = [][2]string{
	{"PUT /v1/kv/NAME?acquire=4b1c0c1e-0000-4000-8000-00000000000a", ""},
	{"GET /v1/kv/NAME", ""},
	{"PUT /v1/txn", `[{"KV":{"Verb":"check-index","Key":"NAME","Index":1}}]`},
	{"PUT /v1/catalog/register", `{"Node":"NAME","Address":"10.0.0.1","Check":{"CheckID":"c","ServiceID":"none"}}`},
	{"PUT /v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","Check":{"CheckID":"NAME","ServiceID":"NAME"}}`},
	{"PUT /v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","Service":{"Service":"NAME","Meta":{"NAME!":""}}}`},
	{"PUT /v1/catalog/register", `{"Node":"n","ID":"NAME","Address":"10.0.0.1"}`},
	{"PUT /v1/catalog/deregister", `{"Node":"n","ServiceID":"NAME"}`},
	{"PUT /v1/session/create", `{"Node":"NAME","Name":"NAME"}`},
	{"PUT /v1/session/create", `{"Node":"site","TTL":"NAME"}`},
	{"PUT /v1/session/create", `{"Node":"site","Behavior":"NAME"}`},
	{"PUT /v1/session/create", `{"Node":"site","NodeChecks":["NAME"]}`},
	{"PUT /v1/acl/policy", `{"Name":"NAME!","Description":"NAME"}`},
	{"PUT /v1/acl/policy", `{"Name":"p","Rules":"NAME {"}`},
	{"PUT /v1/acl/token", `{"Description":"NAME","Policies":[{"Name":"NAME"}]}`},
	{"PUT /v1/acl/role", `{"Name":"r","ServiceIdentities":[{"ServiceName":"NAME!"}]}`},
	{"PUT /v1/acl/auth-method", `{"Name":"m","Type":"NAME"}`},
	{"POST /v1/acl/login", `{"AuthMethod":"NAME","BearerToken":"NAME"}`},
	{"POST /v1/query", `{"Name":"NAME","Template":{"Type":"NAME"},"Service":{"Service":"NAME"}}`},
	{"GET /v1/query/NAME/execute", ""},
	{"GET /v1/config/NAME", ""},
	{"PUT /v1/config", `{"Kind":"service-defaults","Name":"NAME","Protocol":"http","MeshGateway":{"Mode":"NAME"},"BalanceInboundConnections":"NAME"}`},
	{"GET /v1/catalog/nodes?filter=NAME(", ""},
	{"GET /v1/catalog/nodes?dc=NAME", ""},
}

// TestNamesDoNotChangeErrors gives objects the text of each classified error as their name. The outcome must be that of a harmless
// name. A request that is retried by mistake ends with a different class, such as ErrNoLeader.
func TestNamesDoNotChangeErrors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newMatrixServer(t)
	follower := newACLSite(t, "follower", 3, nil, true)
	follower.cfg.Raft.Bootstrap, follower.follows = false, true
	follower.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{c.server.at("lan")}}}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(follower)
	c.startAgent(c.client)
	tokens := []string{c.newToken(t, `key "other" { policy = "read" }`).secret, matrixManager}

	texts := classifiedTexts(t)
	classes := []error{endpoint.ErrIDTaken, endpoint.ErrClaimDenied, endpoint.ErrLacksMeshWrite, endpoint.ErrOlderServer, endpoint.ErrNoSuchObject}
	for _, text := range texts {
		classes = append(classes, wire.NewError(text))
	}
	outcome := func(s *site, request [2]string, token, name string) (string, string) {
		quoted, _ := json.Marshal(name)
		path := strings.ReplaceAll(request[0], "NAME", strings.ReplaceAll(url.QueryEscape(name), "+", "%20"))
		resp, err := c.openHTTP(t.Context(), s, path, strings.ReplaceAll(request[1], "NAME", string(quoted[1:len(quoted)-1])), token)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		matched := slices.DeleteFunc(slices.Clone(classes), func(class error) bool { return !errors.Is(wire.RemoteError(body), class) })
		return fmt.Sprintf("status %d, Retry-After %q, classes %q", resp.StatusCode, resp.Header.Get("Retry-After"), matched), string(body)
	}
	random, letters := rand.New(rand.NewPCG(68, 2)), regexp.MustCompile(`[a-zA-Z]`)
	before := []string{"a: ", `a": `, "a': ", `a" `, "\n", "rpc error making call: ", "token does not exist: "}
	for _, text := range texts {
		for _, request := range namedRequests {
			for _, name := range []string{text, before[random.IntN(len(before))] + text + ": a"} {
				for _, s := range []*site{c.client, follower} {
					token := tokens[random.IntN(len(tokens))]
					want, _ := outcome(s, request, token, letters.ReplaceAllString(name, "x"))
					if got, body := outcome(s, request, token, name); got != want {
						t.Errorf("%s at %s with the name %q: %s\n got %s\nwant %s", request, s.cfg.Node.Name, name, body, got, want)
					}
				}
			}
		}
	}
}

// classifiedTexts returns the texts of the errors that the product defines with wire.NewError and wire.NewErrorAfter.
func classifiedTexts(t *testing.T) (texts []string) {
	definition, root := regexp.MustCompile(`NewError(?:After\(.*, |\()"([^"]+)"`), os.DirFS("..")
	for _, dir := range []string{"actors", "messages"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(root, path)
			for _, m := range definition.FindAllSubmatch(source, -1) {
				texts = append(texts, string(m[1]))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Contains(texts, messages.ErrNotLeader.Error()) || !slices.Contains(texts, endpoint.ErrOlderServer.Error()) {
		t.Fatalf("some definitions were not found: %q", texts)
	}
	return texts
}
