package apply_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	httpDefaults = "Kind = \"service-defaults\"\nName = \"web\"\nProtocol = \"http\"\n"
	router       = "Kind = \"service-router\"\nName = \"web\"\nRoutes = [{ Match { HTTP { PathPrefix = \"/a\" } } }]\n"
)

// example has one file of each format.
var example = []string{
	"kv/shop.kv.yaml", "port: 80\nmotd: |\n  a\n  b\n",
	"kv/db.kv.json", "{\n\"host\": \"é\"\n}\n",
	"config/a-router.hcl", router,
	"config/web/defaults.hcl", httpDefaults,
	"config/intentions.json", "{\"Kind\": \"service-intentions\", \"Name\": \"web\",\n\"Sources\": [{\"Name\": \"*\", \"Action\": \"deny\"}, {\"Name\": \"a\", \"Action\": \"allow\"}]}",
	"acl/policies/web.hcl", "# é\nservice \"web\" {\n  policy = \"write\"\n}\n",
	"acl/roles/web.json", "{\"Policies\": [{\"Name\": \"WEB\"}],\n\"ServiceIdentities\": [{\"ServiceName\": \"b\"}, {\"ServiceName\": \"a\"}, {\"ServiceName\": \"a\"}]}",
	"queries/web.json", "{\"Service\":\n{\"Service\": \"web\"}}",
	"nodes/db.json", "{\"Address\": \"192.0.2.1\", \"Service\": {\"Service\": \"db\", \"Port\": 1},\n\"Check\": {\"Name\": \"up\", \"ServiceID\": \"db\", \"Status\": \"passing\"}}",
}

func TestDefaultsAndWindowsFilesAreNoDifference(t *testing.T) {
	s := startServer(t)
	readOnly := s.through(func(path string, _ func()) { t.Errorf("a write to %s", path) })
	dir := s.directory(append(example, ".git/HEAD", "", "kv/a/.port.swp", "", "config/web.hcl~", "", "kv/.DS_Store", "")...)
	readOnly.expect(2, "diff "+dir, "+ kv/shop/port\n    +80\n", "12 to create, 0 to update, 0 to delete.")
	s.expect(0, "apply "+dir, "Created config/service-defaults/web\n", "12 created")
	s.expectKeys("db/host=é shop/motd=a\nb\n shop/port=80")
	for _, encode := range []func(string) string{
		func(text string) string { return text },
		func(text string) string { return "\uFEFF" + text },
		func(text string) string {
			data := []byte{0xFF, 0xFE}
			for _, unit := range utf16.Encode([]rune(text)) {
				data = append(data, byte(unit), byte(unit>>8))
			}
			return string(data)
		},
	} {
		files := slices.Clone(example)
		for i := 1; i < len(files); i += 2 {
			files[i] = encode(strings.ReplaceAll(files[i], "\n", "\r\n"))
		}
		readOnly.expect(0, "apply -prune "+s.directory(files...), "No differences.")
	}
}

func TestErrorsPrecedeTheFirstWrite(t *testing.T) {
	s := startServer(t)
	readOnly := s.through(func(path string, _ func()) { t.Errorf("a write to %s", path) })
	for _, c := range []struct{ path, content, want string }{
		{"README.md", "", "README.md: unknown file"},
		{"acl/tokens/a.json", "{}", "a.json: unknown file"},
		{"config/a.hcl", "", "a.hcl: the file is empty"},
		{"config/a.hcl", "Kind = \"mesh\"\n\nTLS {{", "a.hcl:3: "},
		{"config/a.hcl", httpDefaults + "Protocl = \"tcp\"", `a.hcl:4: 1 error occurred:`},
		{"config/a.hcl", httpDefaults + router, `a.hcl:4: "Kind" is already set in line 1`},
		{"config/a.hcl", router, "a.hcl:1: config/service-router/web: discovery chain \"web\" uses a protocol \"tcp\""},
		{"config/a.hcl", "Kind = \"service-intentions\"\nName = \"a\"\nSources {\nName = \"b\"\nAction = \"alow\"\n}", "a.hcl:5: config/service-intentions/a: Sources[0].Action must be"},
		{"config/a.hcl", httpDefaults + `MutualTLSMode = "permissive"`, "a.hcl:4: config/service-defaults/web: cannot set MutualTLSMode=permissive"},
		{"kv/shop.kv.yaml", "a: 1\nport: 2", "kv/shop/port is also defined in "},
		{"kv/b.kv.yaml", "a: 1\nb: [", "b.kv.yaml: line "},
		{"kv/b.kv.yaml", "# none", "b.kv.yaml: the file has no object with keys"},
		{"kv/b.kv.yaml", "a: *secret", "line 1: YAML reads a leading * as an alias"},
		{"kv/b.kv.yaml", "c:\n  x: 1\n  <<: {x: &z [*z]}", "line 3: the anchor of this alias contains itself"},
		{"kv/b.kv.yaml", "<<: {a: 1}\n<<: {a: 2}", `line 2: the name "<<" is already defined`},
		{"nodes/a.json", `{"Address": "a", "NodeMeta": {"synthetic-node": "true"}}`, "belongs to an agent or a controller"},
		{"EXPORT-INCOMPLETE", "", "the export was interrupted"},
		{"nodes/a.json", `{"Address": "a", "Service": {}}`, "the service has no name"},
		{"nodes/a.json", `{"Address": "a", "Check": {"Name": "c", "Status": "pasing"}}`, `invalid Status "pasing"`},
		{"kv/large", strings.Repeat("x", 600<<10), "kv/large: Unexpected response code: 413"},
		{"acl/policies/a.hcl", "\nkey \"a\" { policy = \"raed\" }", "at line 2"},
		{"acl/policies/global-management.hcl", `acl = "read"`, "a built-in policy cannot be changed"},
		{"acl/roles/a.json", "{\n\"Policies\": [\n{\"Name\": \"nope\"}]}", `a.json:3: acl/roles/a: no policy is named "nope"`},
		{"acl/roles/a.json", "{\"Name\": \"a\",\n\"Polices\": []\n,\"Polcies\": [1]}", `a.json:3: json: unknown field "Polcies"`},
		{"queries/a.json", "{\"Service\": {\"Service\": \"a\"},\n\"DNS\": {\"TTL\": \"soon\"}}", "a.json:2: queries/a: Invalid prepared query: Bad DNS TTL"},
		{"nodes/agent.json", `{"Address": "192.0.2.1"}`, "the node belongs to an agent"},
		{"nodes/a.json", "{\"Address\": \"a\",\n\"Check\": {\"Name\": \"c\",\n\"ServiceID\": \"nope\"}}", `a.json:3: nodes/a/checks/c: the node has no service with the ID "nope"`},
		{"nodes/a.json", "{\"Address\": \"a\", \"Service\": {\"Service\": \"s\",\n\"Port\": \"80\"}}", `a.json:2: "Service.Port" has the wrong type`},
	} {
		readOnly.expect(1, "apply "+s.directory("kv/shop/port", "80", "queries/q.json", `{"Service": {"Service": "a"}}`, c.path, c.content), c.want, "Nothing was written.")
	}
	s.expect(1, "apply -prune "+s.directory(".git/HEAD", ""), "has no objects")
	s.expect(1, "diff -only kv/shpo/ "+s.directory("kv/shop/port", "80"), "-only kv/shpo/ selects nothing")
	s.expect(1, "diff -only shop/ "+s.directory("kv/shop/port", "80"), "not a path of the layout")

	dir, outside := s.directory("kv/a", ""), s.directory("secret", "x")
	agenttest.Require(t, os.Symlink(filepath.Join(outside, "secret"), filepath.Join(dir, "kv/link")))
	s.expect(1, "diff "+dir, "kv/link: cannot open the file")
}

func TestPruneStaysWithinTheSource(t *testing.T) {
	s := startServer(t)
	s.expect(0, "apply "+s.directory(example...))
	for _, key := range []string{"shop", "shop2/a", "shop/eu/a", "shop/eu/b", "shop/eu2"} {
		s.put(key, "x")
	}
	session, _, err := s.Session().CreateNoChecks(nil, nil)
	agenttest.Check(t, err)
	_, _, err = s.KV().Acquire(&api.KVPair{Key: "shop/leader", Session: session}, nil)
	agenttest.Check(t, err)

	dir := s.directory("kv/shop/eu/a", "x", "config/a.hcl", `Kind = "service-defaults"`+"\n"+`Name = "a"`, "nodes/other.json", `{"Address": "a"}`)
	s.expect(0, "apply "+dir, "2 created, 0 updated, 0 deleted.")
	s.expect(0, "apply -prune -only kv/shop/eu "+dir, "Deleted kv/shop/eu/b\n0 created, 0 updated, 1 deleted.")
	s.expect(1, "apply -prune "+dir, "config/service-defaults/web: ", "Nothing was written.") // the router needs it
	s.expect(0, "apply -prune -only kv -only nodes/ "+dir, "Keeping kv/shop/leader: it is locked", "Deleted nodes/db\n", "6 deleted.")
	s.expectKeys("db/host=é shop=x shop/eu/a=x shop/leader= shop2/a=x")
	s.expect(0, "apply -prune "+s.directory("acl/policies/new.hcl", ""), "Deleted acl/policies/web\n1 created, 0 updated, 1 deleted.")

	empty := s.directory("kv/other", "x")
	agenttest.Check(t, os.Mkdir(filepath.Join(empty, "kv/db"), 0o700))
	s.expect(1, "apply -prune "+empty, "kv/db: the directory is empty")
	s.expect(0, "apply -prune "+s.directory("kv/db/.gitkeep", "", "kv/shop2.kv.json", "{}"), "Deleted kv/db/host\nDeleted kv/shop2/a\n")
}

func TestRulesKeepOtherFieldsWithoutPrune(t *testing.T) {
	s := startServer(t)
	s.expect(0, "apply "+s.directory("acl/policies/a.json", `{"Description": "d", "Datacenters": ["dc2"], "Rules": "acl = \"read\""}`))
	dir := s.directory("acl/policies/a.hcl", `acl = "read"`)
	s.expect(0, "diff "+dir)
	s.expect(2, "diff -prune "+dir, "    -(description \"d\")\n    -(datacenters [\"dc2\"])\n")
}

func TestTokenOfATeam(t *testing.T) {
	s := startServer(t)
	s.expect(0, "apply "+s.directory(append(example, "config/b.hcl", "Kind = \"service-defaults\"\nName = \"b\"", "kv/teams/other/a", "1", "kv/teams/web/old", "1")...))
	team := s.as("team", `key_prefix "teams/web/" { policy = "write" } key "teams/web2" { policy = "read" } service "web" { policy = "write" }`)
	dir := s.directory("kv/teams/web/a", "1", "config/a.hcl", httpDefaults+"MaxInboundConnections = 7")
	team.expect(0, "apply "+dir, "1 created, 1 updated")
	team.expect(1, "diff -prune -only kv "+dir, "ACLs hide a part of kv/teams/ ")
	team.expect(1, "diff -prune -only config "+dir, "ACLs hide a part of config/service-defaults/ ")
	team.expect(0, "apply -prune -only kv/teams/web/ -only config/a.hcl "+dir, "Deleted kv/teams/web/old\n")
	team.expect(1, "export "+t.TempDir(), `acl = "read"`)
	team.expect(0, "export -only kv/teams/web/ -only config/service-router/web "+t.TempDir(), "Exported 2 objects")

	team.expect(1, "diff "+s.directory("kv/teams/other/a", "1"), `key "teams/other/a" { policy = "read" }`)
	team.expect(1, "diff "+s.directory("config/b.hcl", "Kind = \"service-defaults\"\nName = \"b\""), `service "b" { policy = "read" }`)
	team.expect(1, "diff "+s.directory(example[14:16]...), `query "web" { policy = "read" }`)
	team.expect(1, "diff "+s.directory(example[16:]...), `node "db" { policy = "read" }`)
	team.expect(1, "apply "+s.directory("config/a.hcl", httpDefaults, "kv/teams/web2", "1"), "kv/teams/web2: ", "Nothing was written.")
	team.expect(0, "diff "+dir)
	team.expect(0, "diff -only config/a.hcl "+s.directory("config/a.hcl", httpDefaults+"MaxInboundConnections = 7", "config/b.hcl", "{{"))

	s.token = "anonymous"
	s.expect(1, "diff "+dir, "pass a token")
}

func TestConcurrentChangesSurvive(t *testing.T) {
	s := startServer(t)
	for _, c := range []struct{ path, format string }{
		{"kv/a", "%s"},
		{"kv/b.kv.yaml", "a: %[1]s\nb: %[1]s"},
		{"config/a.hcl", httpDefaults + "Meta { a = %q }"},
		{"nodes/a.json", `{"Address": %q}`},
		{"acl/policies/a.hcl", "# %s"},
		{"acl/roles/a.json", `{"Description": %q}`},
		{"queries/a.json", `{"Service": {"Service": %q}}`},
	} {
		version := func(name string, more ...string) string {
			return s.directory(append(more, c.path, fmt.Sprintf(c.format, name))...)
		}
		s.expect(0, "apply "+version("old"))
		other, first := version("other"), "acl/policies/first-"+strings.NewReplacer("/", "", ".", "").Replace(c.path)+".hcl"
		s.through(func(_ string, forward func()) {
			s.run("apply", other)
			forward()
		}).expect(1, "apply "+version("mine", first, ""), "Created acl/policies/first-", "another client has changed it", "Stopped after 1 confirmed write.")
		s.expect(0, "diff "+other)
	}
}

func TestNoTokenGainsAPermissionOnTheWay(t *testing.T) {
	s := startServer(t)
	rules := func(a, b string) string { return s.directory("acl/policies/a.hcl", a, "acl/policies/b.hcl", b) }
	allow := func(prefix string) string { return fmt.Sprintf("key_prefix %q { policy = \"read\" }\n", prefix) }
	deny := func(prefix string) string {
		return fmt.Sprintf("key_prefix %q { policy = \"deny\" }\n", prefix+"secret")
	}
	s.expect(0, "apply "+rules("", ""))
	crossed := rules(allow("x/")+deny("y/"), allow("y/")+deny("x/"))
	s.expect(2, "diff "+crossed) // no token has both
	_, _, err := s.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{Name: "a"}, {Name: "b"}}}, nil)
	agenttest.Check(t, err)
	s.expect(1, "apply "+crossed, "whichever of acl/policies/a, acl/policies/b is written first")
	s.expect(0, "apply "+rules(allow("x/"), deny("x/")), "Updated acl/policies/b\nUpdated acl/policies/a\n")
	s.expect(0, "apply "+rules(allow("y/"), ""), "Updated acl/policies/a\nUpdated acl/policies/b\n")

	ci := s.as("ci-a", `acl = "write"`)
	token, _, err := ci.ACL().TokenReadSelf(&api.QueryOptions{Token: ci.token})
	agenttest.Check(t, err)
	s.expect(0, "apply "+s.directory("acl/policies/ci-b.hcl", ""))
	token.Policies = append(token.Policies, &api.ACLLink{Name: "ci-b"})
	_, _, err = s.ACL().TokenUpdate(token, nil)
	agenttest.Check(t, err)
	moved := s.directory("acl/policies/ci-a.hcl", "", "acl/policies/ci-b.hcl", `acl = "write"`)
	ci.expect(0, "apply "+moved, "Updated acl/policies/ci-b\nUpdated acl/policies/ci-a\n")
	s.expect(2, "diff -prune "+moved, "Deleting acl/policies/a removes it from 1 token for good")

	own := s.as("a-own", `acl = "write" key_prefix "" { policy = "write" }`)
	own.expect(0, "apply "+s.directory("acl/policies/a-own.hcl", "", "acl/policies/b.hcl", "# b", "kv/a", "1"), "Created kv/a\nUpdated acl/policies/b\nUpdated acl/policies/a-own\n")
}

// TestTemporaryChangesStayWithinTheSource changes the protocol of two services that fail over to each other.
func TestTemporaryChangesStayWithinTheSource(t *testing.T) {
	s := startServer(t)
	resolver := func(name, other string) string {
		return fmt.Sprintf(`{"Kind": "service-resolver", "Name": %q, "Failover": {"*": {"Service": %q}}}`, name, other)
	}
	resolvers := []string{"config/ra", resolver("a", "b"), "config/rb", resolver("b", "a")}
	defaults := []string{"config/a", strings.Replace(httpDefaults, "web", "a", 1), "config/b", strings.Replace(httpDefaults, "web", "b", 1)}
	s.expect(0, "apply "+s.directory(resolvers...))
	s.expect(1, "apply "+s.directory(defaults...), "a temporary change to config/service-resolver/a,", "Nothing was written.")
	all := s.directory(append(defaults, resolvers...)...)
	s.expect(2, "diff "+all, "The change needs a temporary version of config/service-resolver/a\n")
	s.expect(0, "apply "+s.directory("config/other", `{"Kind": "service-resolver", "Name": "other"}`))
	team := s.as("team", `service "a" { policy = "write" } service "b" { policy = "write" }`)
	team.expect(1, "apply "+all, "ACLs hide entries that may depend on it", "Nothing was written.")
	writes := 0
	s.through(func(_ string, forward func()) {
		if writes++; writes == 2 {
			panic(http.ErrAbortHandler)
		}
		forward()
	}).expect(1, "apply "+all, "config/service-resolver/a still has a temporary version")
	s.expect(0, "apply "+s.directory(resolvers...))
	s.expect(0, "apply "+all, "Updated config/service-resolver/a (temporarily)\n")

	global := func(protocol string) string {
		return fmt.Sprintf(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": %q}}`, protocol)
	}
	s.expect(0, "apply "+s.directory("config/router", router, "config/global", global("http")))
	s.expect(1, "diff "+s.directory("config/global", global("tcp")), `discovery chain "web" uses a protocol "tcp"`)
	status, timeout := 0, s.directory("config/global", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "local_request_timeout_ms": 1}}`)
	if isConsul() {
		status = 1
	}
	if output := s.expect(status, "apply "+timeout); isConsul() && !strings.Contains(output, "Consul 1.16 rejects") {
		t.Error(output)
	}
}

func TestServersRulesAreNotBypassed(t *testing.T) {
	s := startServer(t)
	mesh := []string{"config/mesh", `Kind = "mesh"`}
	s.expect(0, "apply "+s.directory(append(mesh, "config/web", httpDefaults)...))
	gateway := `{"Kind": "ingress-gateway", "Name": "g", "Listeners": [{"Port": 1, "Services": [{"Name": "web"}]}]}`
	s.expect(1, "apply "+s.directory("config/web", httpDefaults, "config/g", gateway), `does not match defined listener protocol "tcp"`, "Nothing was written.")
	s.expect(1, "apply "+s.directory(append(mesh, "config/web", httpDefaults+`MutualTLSMode = "permissive"`)...), "cannot set MutualTLSMode", "Nothing was written.")

	s.expect(0, "apply "+s.directory("config/g", strings.Replace(gateway, `"Port"`, `"Protocol": "http", "Port"`, 1)))
	s.expect(0, "diff "+s.save())

	// A cluster can have such a listener, so its copy works, without a temporary protocol that a second run could not repeat.
	copied := s.directory("config/a", strings.Replace(httpDefaults, "web", "a", 1), "config/b", strings.Replace(httpDefaults, "web", "b", 1), "config/g",
		`{"Kind": "ingress-gateway", "Name": "g2", "Listeners": [{"Port": 1, "Services": [{"Name": "a"}]}, {"Port": 2, "Protocol": "http", "Services": [{"Name": "b"}]}]}`)
	s.expect(0, "apply "+copied, "g2 has a TCP listener for a service that is not TCP",
		"Created config/service-defaults/b\nCreated config/ingress-gateway/g2\nCreated config/service-defaults/a\n")
}

func TestDataOfOtherProgramsIsKept(t *testing.T) {
	s := startServer(t)
	semaphore, err := s.SemaphorePrefix("jobs/worker", 2)
	agenttest.Check(t, err)
	_, err = semaphore.Acquire(nil)
	agenttest.Check(t, err)
	defer semaphore.Release()
	_, err = s.Catalog().Register(&api.CatalogRegistration{Node: "pods", Address: "192.0.2.1", NodeMeta: map[string]string{"synthetic-node": "true"}}, nil)
	agenttest.Check(t, err)
	s.expect(0, "export "+t.TempDir(), "Exported 0 objects")

	s.put("jobs/a.bak", "1")
	s.put("jobs/b.bak/c", "1")
	dir := s.directory("kv/jobs/a", "1", "kv/jobs/a.bak", "1", "kv/jobs/b.bak/c", "1", "nodes/db.json", `{"Address": "a"}`)
	s.expect(0, "apply -prune "+dir, "Keeping kv/jobs/worker/.lock", "Keeping kv/jobs/a.bak", "2 created, 0 updated, 0 deleted.")

	repository := s.directory("cluster/kv/jobs/a", "1", ".gitmodules", "[submodule \"b\"]\n\tpath=cluster/kv/jobs/b")
	dir = filepath.Join(repository, "cluster")
	agenttest.Check(t, os.Mkdir(filepath.Join(dir, "kv/jobs/emptied"), 0o700))
	s.expect(2, "diff -prune "+dir)
	agenttest.Check(t, os.Mkdir(filepath.Join(dir, "kv/jobs/b"), 0o700))
	s.expect(1, "diff -prune "+dir, "kv/jobs/b: this submodule is not checked out")
}

func TestAgentWithoutACLsIsRejected(t *testing.T) {
	s := startServer(t)
	members, err := s.Agent().Members(false)
	agenttest.Check(t, err)
	client := agenttest.Start(t, agenttest.Options{
		Name: "client", Binary: *agenttest.ConsulBinary, Args: []string{"-hcl", "acl { enabled = false }", "-join", fmt.Sprint(members[0].Addr, ":", members[0].Port)},
	})
	client.AwaitLeader()
	s.addr = client.HTTPAddr
	s.expect(1, "export "+t.TempDir(), "the servers have ACLs, but this agent does not")
}

func TestSecretsStayHidden(t *testing.T) {
	s := startServer(t)
	const token = "5b1f0d0e-1111-4222-8333-444455556666"
	_, _, err := s.ConfigEntries().Set(configentrytest.Example(t, api.InlineCertificate, "c"), nil)
	if !isConsul() { // it accepts only RSA keys
		agenttest.Check(t, err)
	}
	s.expect(0, "apply "+s.directory("queries/q.json", `{"Token": "`+token+`", "Service": {"Service": "a"}}`, "kv/password", "hunter2"))
	dir, backup := filepath.Join(t.TempDir(), "new"), s.save()
	s.expect(0, "export "+dir, "Omitted the token of queries/q.", "Exported 2 objects")
	s.expect(1, "export "+dir, "already contains kv")
	s.expect(0, "diff -prune "+dir)
	if text, err := os.ReadFile(filepath.Join(dir, "queries/q.json")); err != nil || strings.Contains(string(text), "Token") {
		t.Errorf("the export has %s, %v", text, err)
	}

	s.expect(0, "apply "+s.directory("queries/q.json", `{"Service": {"Service": "b"}}`, "kv/password", "new"))
	if queries, _, err := s.PreparedQuery().List(nil); err != nil || queries[0].Token != token {
		t.Errorf("after an update, the queries are %v, %v", queries, err)
	}
	_, err = s.ConfigEntries().Delete(api.InlineCertificate, "c", nil)
	agenttest.Check(t, err)
	if output := s.expect(2, "diff "+backup, "+hunter2"); strings.Contains(output, token) || strings.Contains(output, "PRIVATE KEY") {
		t.Errorf("the output has a secret:\n%s", output)
	}
	s.expect(2, "diff -hide-values -only kv "+backup, "~ kv/password\n0 to create")
	for flags, want := range map[string]string{
		"":             `{"Action":"update","Path":"kv/password","Before":"new","After":"hunter2"}`,
		"-hide-values": `{"Action":"update","Path":"kv/password"}`,
	} {
		var report struct {
			Changes []struct {
				Action, Path  string
				Before, After string `json:",omitempty"`
			}
		}
		agenttest.Check(t, json.Unmarshal([]byte(s.expect(2, "diff -format=json -only kv "+flags+" "+backup)), &report))
		if got, _ := json.Marshal(report.Changes[0]); string(got) != want {
			t.Errorf("with %q, the change is %s, want %s", flags, got, want)
		}
	}
}

func TestOnePrefixFromASnapshot(t *testing.T) {
	s := startServer(t)
	lock := func(value string) {
		session, _, err := s.Session().CreateNoChecks(nil, nil)
		agenttest.Check(t, err)
		_, _, err = s.KV().Acquire(&api.KVPair{Key: "billing/leader", Value: []byte(value), Session: session}, nil)
		agenttest.Check(t, err)
	}
	s.put("billing/rate", "1")
	s.put("shop/port", "1")
	s.put("billing/leader", "a")
	backup := s.save()
	_, err := s.KV().DeleteTree("", nil)
	agenttest.Check(t, err)
	s.put("billing/new", "2")
	lock("b")
	s.expect(0, "apply -only kv/billing/ "+backup, "Keeping kv/billing/leader")
	s.expectKeys("billing/leader=b billing/new=2 billing/rate=1")
	s.expect(1, "apply -prune -only kv/other/ "+backup, "selects nothing")
}
