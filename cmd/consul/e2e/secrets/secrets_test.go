package secrets

import (
	"bytes"
	"compress/gzip"
	"html"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	httpapi "github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

// control is public metadata of nodes, services and proxies. Finding it shows that a source was really read.
const control = "a-public-value"

// The sources that may show a secret, because the caller has the permission to read the object that stores it.
const (
	inCatalog     = `^(neighbour|auditor) GET \S+ /(v1/(catalog|health|config|discovery-chain|connect/intentions|internal/ui|internal/federation|query/web/execute|agent/(service|health))|ui/dc1/(config|services|intentions|routing))`
	inEntries     = `^(neighbour|auditor) GET \S+ /(v1|ui/dc1)/config`    // service:write on any service reads JWT providers
	inDefaults    = inCatalog + `|^anonymous GET \S+ /(v1|ui/dc1)/config` // as in Consul, proxy-defaults needs no permission
	inAuthMethods = `^auditor GET \S+ /(v1/acl/auth-method/|ui/dc1/acls/auth-methods/)`
)

// TestNoSecretIsShown puts a marker into every secret, makes the agents and proxies use them, and searches everything that a
// caller without write permissions can read.
func TestNoSecretIsShown(t *testing.T) {
	c := newCluster(t)
	c.token("proxy")
	c.startAgents()
	callers := map[string]string{
		"anonymous": "",
		"neighbour": c.write(http.MethodPut, "/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": "neighbour"}}})["SecretID"].(string),
		"auditor":   c.write(http.MethodPut, "/v1/acl/token", object{"Policies": []object{{"Name": "builtin/global-read-only"}}})["SecretID"].(string),
	}
	finishDebug := c.startDebug(callers["auditor"], "/v1/acl/login")
	c.storeSecrets()
	c.startPeer()
	c.startProxies()
	c.awaitChecks()
	c.reload()
	c.checkSecretsAreUsed()

	for _, a := range []*agenttest.Agent{c.server, c.client} {
		c.awaitText(a, "/v1/agent/metrics", "runtime") // the first interval can end before the first sample
		for caller, token := range callers {
			c.readAPI(a, caller, token)
		}
		c.readRPC(a)
	}
	for caller, token := range callers {
		c.readPages(caller, token)
	}
	c.readAdminPorts()
	finishDebug()
	c.readLogs()
	t.Logf("searched for %d secrets in %v", len(c.values), c.searched)
}

// search fails the test if a text contains a secret. It reports each secret only a few times.
func (c *cluster) search(source, text string) {
	c.t.Helper()
	kind, _, _ := strings.Cut(source, " ")
	c.searched[kind]++
	for name, around := range c.leaks(source, text) {
		if c.reported[kind+name]++; c.reported[kind+name] <= 2 {
			c.t.Errorf("%s shows the secret %q: %q", source, name, around)
		}
	}
}

// expect is the positive control of a source: the text must contain something that is known to be there.
func (c *cluster) expect(source, text, want string) {
	c.t.Helper()
	if c.index(text, want) < 0 {
		c.t.Errorf("%s does not contain %q: %.300s", source, want, text)
	}
}

func uncompressed(content []byte) string {
	if r, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
		content, _ = io.ReadAll(r) // an interrupted profile is incomplete
	}
	return string(content)
}

// awaitChecks waits until the catalog has the output of each sort of check, and the watch handlers have failed.
func (c *cluster) awaitChecks() {
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		for _, output := range []string{"200 OK", "500 Internal", "EOF", "parse ", "exit status 1", "/does/not/exist"} {
			c.awaitText(a, "/v1/health/node/"+a.Name, output)
		}
		a.AwaitOutput(`watch handler failed.*500`)
		a.AwaitOutput(`watch handler failed.*EOF`)
	}
}

// reload changes the secrets in the server's configuration.
func (c *cluster) reload() {
	c.writeConfig("server", "new ")
	_, header, text := c.send(http.MethodPut, c.server.HTTPAddr+"/v1/agent/reload", c.root, nil)
	c.search("reload report", header+text)
	c.server.AwaitOutput(`applied retry_join`)
}

// backendHas reports whether the backend has received a secret.
func (c *cluster) backendHas(name string) (found bool) {
	for request := range c.received.Range {
		found = found || c.index(request.(string), c.values[name]) >= 0
	}
	return found && c.values[name] != ""
}

// checkSecretsAreUsed checks that the secrets still reach their destinations, and the callers that are entitled to them.
func (c *cluster) checkSecretsAreUsed() {
	c.send(http.MethodGet, c.server.HTTPAddr+"/v1/internal/ui/metrics-proxy/query", c.root, nil)
	for _, name := range []string{
		"file-check http password", "file-check http query", "file-check header", "file-check body", "watch password", "watch query", "watch header",
		"new ui_config.metrics_proxy.base_url password", "new metrics header", "JWKS password", "Kubernetes JWT", "AWS key ID", "gateway header", "added header",
	} {
		c.server.Await("send the secret "+name+" to the backend", func() bool { return c.backendHas(name) })
	}
	for path, name := range map[string]string{
		"/v1/agent/connect/ca/leaf/web": "a private key", "/v1/config/inline-certificate/cert": "a private key", "/v1/operator/keyring": "encrypt",
		"/v1/query": "prepared query", "/v1/acl/token/self": "acl.tokens.initial_management", "/v1/snapshot": "the CA key",
	} {
		_, _, text := c.send(http.MethodGet, c.server.HTTPAddr+path, c.root, nil)
		c.expect(path, text, c.values[name])
	}
}

// names are appended to the routes that end in a slash.
var names = strings.Fields(`server client external web web/execute web/explain db txn file-service file-service-sidecar-proxy web-sidecar-proxy
	ingress terminating api any peer jwt k8s dc1 goroutine heap`)

// entries are the config entries with credentials.
var entries = strings.Fields(`proxy-defaults/global jwt-provider/local jwt-provider/remote inline-certificate/cert service-router/web
	service-intentions/web ingress-gateway/ingress http-route/route api-gateway/api`)

// endless are the routes that stream until the client leaves. consul debug reads them, except for the actors' trace, which has no contents.
var endless = []string{"/v1/agent/monitor", "/v1/agent/actors/trace", "/v1/agent/metrics/stream", "/debug/pprof/profile", "/debug/pprof/trace"}

// apiPaths returns requests for every GET route of the route table.
func apiPaths() (paths []string) {
	for _, route := range httpapi.Routes() {
		path, ok := strings.CutPrefix(route, "GET ")
		if !ok || slices.Contains(endless, path) {
			continue
		}
		if path == "/v1/health/stream" {
			paths = append(paths, path+"?once")
			continue
		}
		paths = append(paths, path, path+"?recurse&format=prometheus&q=web&by=destination&name=web&key=watched")
		switch {
		case path == "/v1/config/":
			for _, entry := range entries {
				paths = append(paths, path+entry, path+filepath.Dir(entry))
			}
		case strings.HasSuffix(path, "/") && path != "/":
			for _, name := range names {
				paths = append(paths, path+name)
			}
			paths = append(paths, path+"web-sidecar-proxy?merge-central-config", path+"goroutine?debug=2")
		}
	}
	return paths
}

func (c *cluster) readAPI(a *agenttest.Agent, caller, token string) {
	for _, path := range apiPaths() {
		status, header, text := c.send(http.MethodGet, a.HTTPAddr+path, token, nil)
		source := caller + " GET " + a.Name + " " + path
		if status == 0 {
			c.t.Errorf("%s: no response", source)
		}
		c.search(source, header+text)
		if caller == "auditor" && path == "/v1/agent/self" || caller != "anonymous" && path == "/v1/catalog/service/web" {
			c.expect(source, text, control)
		}
		if caller == "auditor" && strings.HasPrefix(path, "/v1/agent/metrics") {
			c.expect(source, text, "runtime")
		}
	}
}

// readRPC runs the commands that read from port 8400, which takes no token.
func (c *cluster) readRPC(a *agenttest.Agent) {
	for _, command := range []string{"info", "members -detailed", "keyring -list", "reload"} {
		out, errs, _ := a.Consul(append(strings.Fields(command), "-rpc-addr="+a.RPCAddr)...)
		c.search("rpc "+a.Name+" "+command, out+errs)
		if strings.Contains(errs, "flag provided") || out+errs == "" {
			c.t.Errorf("consul %s has not reached the agent: %s", command, errs)
		}
	}
}

var (
	pagePattern = regexp.MustCompile(`\{path: "([^"]+)"`)
	placeholder = regexp.MustCompile(`\{[^}]*\}`)
	pageLink    = regexp.MustCompile(`href="(/ui/dc1/[^"?#]*)`)
)

// readPages opens every page of the page table, and follows all links.
func (c *cluster) readPages(caller, token string) {
	c.login = c.server.WebLogin(token)
	var queue []string
	for _, page := range pagePattern.FindAllStringSubmatch(c.file("../../../../actors/http/ui/pages.go"), -1) {
		queue = append(queue, "/ui/dc1/"+placeholder.ReplaceAllString(page[1], "web"))
	}
	if len(queue) < 50 {
		c.t.Fatalf("the page table has only %d pages", len(queue))
	}
	queue = append(queue, "/ui/dc1/search?q=web")
	seen, controls := map[string]bool{"/ui/dc1/agent/log/text": true}, 0 // that page is /v1/agent/monitor
	for ; len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		if seen[path] {
			continue
		}
		seen[path] = true
		status, header, text := c.send(http.MethodGet, c.server.HTTPAddr+path, token, nil)
		if status == 0 {
			c.t.Errorf("%s: no response", path)
		}
		c.search(caller+" GET server "+path, header+html.UnescapeString(text))
		controls += strings.Count(text, control)
		for _, link := range pageLink.FindAllStringSubmatch(text, -1) {
			queue = append(queue, html.UnescapeString(link[1]))
		}
	}
	if (controls > 0) != (caller != "anonymous") {
		c.t.Errorf("the pages show the public metadata %d times to the caller %s", controls, caller)
	}
}

func (c *cluster) readAdminPorts() {
	for id, admin := range c.admin {
		for path, want := range map[string]string{"/": id, "/" + id: control, "/" + id + "/metrics": "envoy_server_live", "/" + id + "/report?try=db": "Upstreams"} {
			_, _, text := c.send(http.MethodGet, admin+path, "", nil)
			c.search("admin "+path, text)
			c.expect("admin "+path, text, want)
		}
	}
}

// startDebug starts consul debug. The returned function stops it and searches what it has recorded, which must include logged.
func (c *cluster) startDebug(token, logged string) (finish func()) {
	dir := filepath.Join(c.dir, "debug")
	cmd := c.run("debug", token, "debug", "-archive=false", "-duration=10m", "-output", dir)
	c.server.Await("send its log to consul debug", func() bool {
		c.send(http.MethodGet, c.server.HTTPAddr+"/v1/status/leader", "", nil)
		info, err := os.Stat(filepath.Join(dir, "consul.log"))
		return err == nil && info.Size() > 0
	})
	return func() {
		c.must(cmd.Process.Signal(syscall.SIGTERM)) // SIGINT is ignored in background jobs
		c.must(cmd.Wait())
		c.searchFiles("debug", dir)
		c.expect("agent.json", c.file(filepath.Join(dir, "agent.json")), control)
		c.expect("consul.log", c.file(filepath.Join(dir, "consul.log")), logged)
	}
}

// readLogs searches the logs of the agents and the proxies, and the audit logs.
func (c *cluster) readLogs() {
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		c.search("log "+a.Name, a.Output())
		c.expect("the log", a.Output(), "/v1/agent/self")
	}
	c.searchFiles("log", c.logs)
	c.expect("the audit log", c.file(filepath.Join(c.logs, "server-audit.json")), "/v1/catalog/register")
}

// searchFiles returns the content that it has searched.
func (c *cluster) searchFiles(kind, dir string) (all string) {
	c.must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			text := strings.TrimRight(uncompressed([]byte(c.file(path))), "\x00") // Raft's files are preallocated
			c.search(kind+" "+entry.Name(), text)
			all += text
		}
		return err
	}))
	return all
}
