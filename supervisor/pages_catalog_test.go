package supervisor

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	ownInstancePage      = "services/web/instances/site/web"
	externalInstancePage = "services/db/instances/ext/db"
)

// pageUser uses a site's web interface without JavaScript.
type pageUser struct {
	*site
	client *http.Client
}

// newPageUser starts a server with the instance web, and registers the external node ext with the instance db.
func newPageUser(t *testing.T) *pageUser {
	jar, err := cookiejar.New(nil)
	agenttest.Check(t, err)
	u := &pageUser{newSite(t), &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}}
	u.cfg.HTTP.UI.Path = "/ui/"
	u.start()
	u.put("/v1/agent/service/register", `{"Name":"web"}`, http.StatusOK)
	u.put("/v1/catalog/register", `{"Node":"ext","Address":"127.0.0.1","Service":{"Service":"db"}}`, http.StatusOK)
	u.await("the node's checks", func() bool { return strings.Contains(u.get("/v1/health/service/web"), wire.SerfCheckID) })
	u.await("the server's instance", func() bool { return strings.Contains(u.get("/v1/health/service/consul"), wire.SerfCheckID) })
	return u
}

func (u *pageUser) get(path string) string {
	_, text := u.ask(u.t, http.MethodGet, path, "", "")
	return text
}

func (u *pageUser) put(path, body string, want int) {
	u.t.Helper()
	if status, text := u.ask(u.t, http.MethodPut, path, body, ""); status != want {
		u.t.Errorf("PUT %.80s: %d %s, want %d", path, status, text, want)
	}
}

// shownPage is a response of the web interface.
type shownPage struct {
	t      *testing.T
	status int
	text   string
}

func (u *pageUser) open(path string) shownPage {
	return shownPage{u.t, http.StatusOK, html.UnescapeString(u.get("/ui/dc1/" + path))}
}

// submit sends a form with the version in the page from. fields has names and values in turn.
func (u *pageUser) submit(from shownPage, path string, fields ...string) shownPage {
	form := url.Values{"index": {from.find(`name="index" value="(.*?)"`)}}
	for i := 0; i < len(fields); i += 2 {
		form.Set(fields[i], fields[i+1])
	}
	response, err := u.client.PostForm("http://"+u.at("http")+"/ui/dc1/"+path, form)
	agenttest.Check(u.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	agenttest.Check(u.t, err)
	return shownPage{u.t, response.StatusCode, html.UnescapeString(string(text))}
}

func (p shownPage) find(expression string) string {
	if match := regexp.MustCompile(expression).FindStringSubmatch(p.text); match != nil {
		return match[1]
	}
	return ""
}

// shows checks the status and the texts. A text that begins with ! must be absent.
func (p shownPage) shows(status int, texts ...string) shownPage {
	p.t.Helper()
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); p.status != status || strings.Contains(p.text, text) == absent {
			p.t.Errorf("want status %d and %q (absent: %t), got %d: %s", status, text, absent, p.status, pageMarkup.ReplaceAllString(p.text, " "))
		}
	}
	return p
}

func (u *pageUser) maintenance(node string) *wire.HealthCheck {
	var checks wire.HealthChecks
	agenttest.Check(u.t, json.Unmarshal([]byte(u.get("/v1/health/node/"+node)), &checks))
	for _, c := range checks {
		if c.MarksMaintenance() {
			return c
		}
	}
	return &wire.HealthCheck{}
}

func TestMaintenanceForm(t *testing.T) {
	t.Parallel()
	u := newPageUser(t)
	const form, asBefore = "nodes/ext/maintenance", `<option value="([^"]*)"[^>]*>[^<]*as before`
	check := wire.MaintenanceCheck("", "disk\nand fan")
	terms := wire.MaintenanceTerms{Author: "CI", Begin: time.Now().Add(-time.Hour), End: time.Now().Add(time.Hour)}
	check.Output = terms.String()
	body, err := json.Marshal(wire.RegisterRequest{Node: "ext", SkipNodeUpdate: true, Check: check})
	agenttest.Check(t, err)
	u.put("/v1/catalog/register", string(body), http.StatusOK)
	terms.Author = "" // a change has its own author, and there are no tokens here
	check.Output = terms.String()

	first := u.open(form)
	u.submit(first, form, "enable", "true", "reason", "diskand fan", "duration", first.find(asBefore))
	if got := u.maintenance("ext"); got.Notes != check.Notes || got.Output != check.Output {
		t.Errorf("saving without an edit gives %q and %q", got.Notes, got.Output)
	}
	first = u.open(form)
	u.submit(first, form, "enable", "true", "reason", "new", "duration", first.find(asBefore)).shows(http.StatusOK, "Changed the maintenance of ext.")
	if got := u.maintenance("ext"); got.Notes != "new" || got.Output != check.Output {
		t.Errorf("a new reason gives %q and %q, want the terms %q", got.Notes, got.Output, check.Output)
	}

	conflict := u.submit(first, form, "enable", "true", "reason", "mine", "duration", "4h").shows(http.StatusConflict, "Reason: new.", `value="mine"`)
	u.submit(first, form, "enable", "false").shows(http.StatusConflict, "has changed")
	u.submit(conflict, form, "enable", "true", "reason", "mine", "duration", "4h").shows(http.StatusOK, "In maintenance: mine", "in 4 hours", "1 h ago</time>")
}

func TestMaintenanceNotices(t *testing.T) {
	t.Parallel()
	u := newPageUser(t)
	const form, notice = externalInstancePage + "/maintenance", `data-stay>(.*?)</p>`
	begun := u.submit(u.open(form), form, "enable", "true", "duration", "1h").shows(http.StatusOK, "In maintenance", "!while its node")
	if got := begun.find(notice); got != "Began the maintenance of db." { // it stays on the page after the maintenance has expired
		t.Errorf("the notice is %q", got)
	}
	u.put("/v1/catalog/maintenance/ext?enable=true", "", http.StatusOK)
	u.submit(begun, form, "enable", "false").shows(http.StatusOK, "Ended the maintenance of db.", "while its node", "status maintenance", "!back in service")

	before := u.open("agent")
	begun = u.submit(before, "agent", "enable", "true", "reason", "disk").shows(http.StatusOK, "Began the maintenance of this node.")
	u.submit(before, "agent", "enable", "true", "reason", "fan").shows(http.StatusConflict, "Reason: disk.")
	u.submit(begun, "agent", "enable", "false").shows(http.StatusOK, "Ended the maintenance of this node.")
}

func TestInvalidMaintenance(t *testing.T) {
	t.Parallel()
	u := newPageUser(t)
	for _, path := range []string{"nodes/ext/maintenance", "services/consul/instances/site/consul/maintenance"} {
		u.submit(u.open(path), path, "enable", "true", "reason", strings.Repeat("x", 5000)).shows(http.StatusBadRequest, "Invalid maintenance")
	}
	for query, want := range map[string]int{
		"until=soon": http.StatusBadRequest, "until=2020-01-01T00:00:00Z": http.StatusBadRequest, "until=2100-01-01T00:00:00Z&duration=1h": http.StatusBadRequest,
		"until=2100-01-01T00:00:00Z": http.StatusOK,
	} {
		u.put("/v1/catalog/maintenance/ext?enable=true&"+query, "", want)
	}
}

func TestRemovalPages(t *testing.T) {
	t.Parallel()
	u := newPageUser(t)
	const server = "services/consul/instances/site/consul"
	u.open(server).shows(http.StatusOK, "!Remove…")
	u.submit(u.open(server), server+"/remove").shows(http.StatusConflict, "cannot be removed")
	u.open("nodes/site").shows(http.StatusOK, "!Remove…")
	u.submit(u.open("nodes/site"), "nodes/site/remove").shows(http.StatusConflict, "cannot be removed", "consul force-leave site")
	u.open(ownInstancePage).shows(http.StatusOK, "Remove…")

	question := u.open(externalInstancePage+"/remove").shows(http.StatusOK, "has no agent", "No usable instance would be left of db", "!registers it again")
	u.put("/v1/catalog/register", `{"Node":"ext","Address":"127.0.0.1","Service":{"Service":"db","Port":1}}`, http.StatusOK)
	question = u.submit(question, externalInstancePage+"/remove").shows(http.StatusConflict, "db has changed")
	u.submit(question, externalInstancePage+"/remove").shows(http.StatusNotFound, "Removed db.", "No instances of db")

	u.open("nodes/ext").shows(http.StatusOK, `nodes/ext/remove">Remove…`)
	question = u.open("nodes/ext/remove").shows(http.StatusOK, "its instances", "!No usable instance")
	u.put("/v1/catalog/register", `{"Node":"ext","Address":"127.0.0.1","Service":{"Service":"cache"}}`, http.StatusOK)
	question = u.submit(question, "nodes/ext/remove").shows(http.StatusConflict, "ext has changed", "No usable instance would be left of cache")
	u.submit(question, "nodes/ext/remove").shows(http.StatusOK, "Removed ext.", `!data-key="ext"`)
}

func TestOwnInstanceWithoutLeader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	u, other := newPageUser(t), newSite(t)
	other.cfg.Node.Name, other.cfg.Node.ID = "other", "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0b01"
	other.cfg.Raft.Bootstrap, other.follows = false, true
	other.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{u.at("lan")}}}
	other.start()
	u.await("two voters", func() bool { return strings.Count(u.get("/v1/operator/raft/configuration"), `"Voter":true`) == 2 })
	other.stop()
	u.await("the loss of the leader", func() bool { return !strings.Contains(u.get("/v1/status/leader"), ":") })

	const form = ownInstancePage + "/maintenance"
	agentHas := func(want bool) {
		t.Helper()
		if checks := u.get("/v1/agent/checks"); strings.Contains(checks, fmt.Sprintf("%q", wire.MaintenanceID("web"))) != want {
			t.Errorf("the agent has %s", checks)
		}
	}
	u.submit(u.open(form), form, "enable", "true", "duration", "1h").shows(http.StatusServiceUnavailable, "Nothing was changed")
	agentHas(false)
	begun := u.submit(u.open(form), form, "enable", "true", "reason", "disk").shows(http.StatusOK, "Began the maintenance of web. Only this agent", "In maintenance: disk")
	agentHas(true)
	u.submit(begun, form, "enable", "false").shows(http.StatusOK, "Ended the maintenance of web.", "!In maintenance", "status unknown")
	agentHas(false)
}
