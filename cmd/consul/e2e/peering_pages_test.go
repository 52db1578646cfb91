package e2e

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// peerPages uses the web interface of one cluster.
type peerPages struct {
	*agenttest.Agent
	browser *http.Client
}

func startPeerPages(t *testing.T, name string) peerPages {
	p := peerPages{Agent: agenttest.StartServer(t, agenttest.Options{Name: name, GRPC: true, Peering: true, Args: []string{"-ui"}})}
	awaitRoots(p.Agent)
	p.browser = new(*p.HTTPClient())
	p.browser.Jar, _ = cookiejar.New(nil)
	return p
}

// open returns a page, or the page that follows if there is a form to submit.
func (p peerPages) open(t *testing.T, page string, form url.Values) (status int, text string) {
	t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[form == nil]
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+p.HTTPAddr+"/ui/dc1/"+page, strings.NewReader(form.Encode()))
	check(t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := p.browser.Do(request)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	return response.StatusCode, html.UnescapeString(string(body))
}

var peerPagesIndex = regexp.MustCompile(`name="index" value="([^"]*)"`)

func (p peerPages) index(t *testing.T, page string) string {
	t.Helper()
	_, text := p.open(t, page, nil)
	if m := peerPagesIndex.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// submit sends a form with its page's index, unless fields contains one, and checks the response.
func (p peerPages) submit(t *testing.T, page, fields string, status int, wants ...string) {
	t.Helper()
	form, err := url.ParseQuery(fields)
	check(t, err)
	if !form.Has("index") {
		form.Set("index", p.index(t, page))
	}
	got, text := p.open(t, page, form)
	if got != status {
		t.Errorf("%s with %s: status %d, want %d", page, fields, got, status)
	}
	wantPeerTexts(t, page+" with "+fields, text, wants)
}

func (p peerPages) shows(t *testing.T, page string, wants ...string) {
	t.Helper()
	_, text := p.open(t, page, nil)
	wantPeerTexts(t, page, text, wants)
}

// wantPeerTexts checks that a page contains each string in wants. A string with the prefix "!" must be absent.
func wantPeerTexts(t *testing.T, page, text string, wants []string) {
	t.Helper()
	for _, want := range wants {
		if part, absent := strings.CutPrefix(want, "!"); strings.Contains(text, part) == absent {
			_, main, _ := strings.Cut(text, "<main")
			t.Errorf("%s: want %q:\n%s", page, want, main)
		}
	}
}

func (p peerPages) register(t *testing.T, services ...*api.AgentService) {
	t.Helper()
	for _, s := range services {
		_, err := p.Client().Catalog().Register(&api.CatalogRegistration{Node: "oak", Address: "192.0.2.7", Service: s}, nil)
		check(t, err)
	}
}

func (p peerPages) registerInMesh(t *testing.T, name string, upstreams ...api.Upstream) {
	t.Helper()
	p.register(t, &api.AgentService{Service: name, Port: 5432}, &api.AgentService{
		Kind: api.ServiceKindConnectProxy, Service: name + "-sidecar-proxy", Port: 21000,
		Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: name, DestinationServiceID: name, Upstreams: upstreams},
	})
}

// TestPeeringPages follows a peering from its first export to its deletion. East exports to west.
func TestPeeringPages(t *testing.T) {
	t.Parallel()
	east, west := startPeerPages(t, "east"), startPeerPages(t, "west")
	east.registerInMesh(t, "db")
	east.registerInMesh(t, "cache")
	west.registerInMesh(t, "web", api.Upstream{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 9191})
	agenttest.Peer(west.Agent, "west", east.Agent, "east")
	east.AwaitPeering("west", api.PeeringStateActive)
	west.AwaitPeering("east", api.PeeringStateActive)
	awaitImported := func(name string, want int) {
		west.Await("import "+name, func() bool {
			all, _, err := west.Client().Health().Service(name, "", false, &api.QueryOptions{Peer: "east"})
			return err == nil && len(all) == want
		})
	}

	t.Run("invalid_input", func(t *testing.T) {
		east.submit(t, "peers/~/create", "name=No+Name", 422, "not a valid peer name")
		east.submit(t, "peers/~/create", "name=north&addresses=nowhere", 422, "want HOST:PORT")
		east.submit(t, "peers/~/create", "name=north&token=no+token!", 422, "not a peering token", "!base64")
		east.submit(t, "peers/~/create", "name=north&token=e30=", 422, "addresses value is empty")
		west.submit(t, "peers/~/create", "name=east", 422, "already an established peering")
	})
	t.Run("export", func(t *testing.T) {
		west.shows(t, "mesh", "web cannot reach db of the peer east", "no instance of it is imported")
		east.submit(t, "peers/west", "export=consul", 400, "cannot be exported")
		east.submit(t, "peers/west", "export=dbb", 200, "nothing is exported under the name dbb", ">not exported<")
		east.submit(t, "peers/west/stop?service=dbb", "stop=dbb", 200, "!>not exported<")
		seen := east.index(t, "peers/west")
		east.submit(t, "peers/WEST", "export=db", 200, "db is exported to west.", "!>not exported<")
		east.submit(t, "peers/west/stop?service=db", "stop=db&index="+seen, 409, "have changed")
	})
	awaitImported("db", 1)
	t.Run("intentions", func(t *testing.T) {
		east.WriteConfig(t, &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{Name: "*", Action: "deny"}}})
		east.shows(t, "peers/west", "<code>peer:west/*</code>", "default policy <b>allows</b>")
		east.shows(t, "intentions?source=peer:west/web&destination=db", ">yes<")
	})
	t.Run("imports", func(t *testing.T) {
		west.shows(t, "services", `peers/east?filter=db">db</a> <small>from east`, "!db-sidecar-proxy")
		west.shows(t, "search?filter=db", "db from east", "peers/east?filter=db", "!services/db")
		west.shows(t, "search?filter=192.0.2.7:5432", "db from east")
		west.shows(t, "peers/east", "<code>192.0.2.7:5432</code>")
	})
	t.Run("mesh_gateway", func(t *testing.T) {
		west.shows(t, "mesh", "no healthy mesh gateway", "wire failing", "!Nothing is broken")
		west.shows(t, "services/web/topology", "no healthy mesh gateway")
		east.register(t, &api.AgentService{Kind: api.ServiceKindMeshGateway, Service: "gateway", Port: 8443})
		awaitImported("db-sidecar-proxy", 1)
		west.shows(t, "mesh", `passing">Nothing is broken`, "!cannot reach")
	})
	t.Run("wildcard", func(t *testing.T) {
		east.shows(t, "peers/west/stop?service=db", "no longer imports db.", "calls fail")
		east.submit(t, "peers/west", "export=*", 200, "exports 2 services to west")
		east.shows(t, "peers/west/stop?service=*", "no longer imports cache.")
		east.shows(t, "peers/west/stop?service=db", "does not affect any traffic: db stays exported")
		east.submit(t, "peers/west/stop?service=db", "stop=db", 200, "db is still exported to west")
	})
	t.Run("delete", func(t *testing.T) {
		west.shows(t, "peers/east/delete", "and stops exporting 0 services", "mesh calls between the two clusters then fail")
		east.shows(t, "peers/west/delete", "The exports to west (*) are kept", "next peering with this name")
		east.submit(t, "peers/west/delete", "index=another", 409, "replaced by a new one", "was not applied")
		east.submit(t, "peers/west/delete", "", 200, "Deleted the peering")
	})
	west.AwaitPeering("east", api.PeeringStateTerminated)
	awaitImported("db", 0)
	awaitImported("cache", 0)
	awaitImported("db-sidecar-proxy", 0)
	awaitImported("cache-sidecar-proxy", 0)
	t.Run("terminated", func(t *testing.T) {
		west.shows(t, "peers/east", "were removed", `!data-key="db"`, "!Export a service")
		west.shows(t, "peers", "imported </span>0 services")
		west.submit(t, "peers/east", "export=web", 409, "The peering has ended")
	})
}

// TestIntentionPagesAgree checks that each page has the same verdict for L7 intentions that allow all, no or some requests.
func TestIntentionPagesAgree(t *testing.T) {
	t.Parallel()
	p := startPeerPages(t, "one")
	p.registerInMesh(t, "db")
	p.registerInMesh(t, "web", api.Upstream{DestinationName: "db", LocalBindPort: 9191})
	p.WriteConfig(t, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "db", Protocol: "http"})
	for _, tt := range []struct{ action, prefix, check, list, matrix, topology string }{
		{"allow", "/", ">yes<", ">allow</span> <small>L7", "web → db: allowed", "allowed by"},
		{"deny", "/", ">no<", "blocks a connection", "web → db: denied", "denied</b> by"},
		{"deny", "/admin", ">some requests<", ">L7</span>", "web → db: L7", "some requests, by"},
	} {
		p.WriteConfig(t, &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{
			Name: "web", Permissions: []*api.IntentionPermission{{Action: api.IntentionAction(tt.action), HTTP: &api.IntentionHTTPPermission{PathPrefix: tt.prefix}}},
		}}})
		p.shows(t, "intentions?source=web&destination=db", tt.check, tt.matrix)
		p.shows(t, "intentions?view=list", tt.list)
		p.shows(t, "services/db/intentions", tt.list)
		p.shows(t, "services/web/topology", tt.topology)
	}
}
