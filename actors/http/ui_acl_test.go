package http

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// aclPages drives the ACL and intention forms of an agent.
type aclPages struct {
	*testing.T
	agent *testAgent
	api   *api
}

func newACLPages(t *testing.T) aclPages {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	return aclPages{t, s, s.withACLs(t)}
}

// put writes through the API, and returns the object's ID if it has one.
func (p aclPages) put(path, body string) string {
	p.Helper()
	got := call(p.api, "PUT", "/v1/"+path, body)
	if got.Code != http.StatusOK {
		p.Fatalf("%s: %s", path, statusAndBody(got))
	}
	var s casState
	_ = json.Unmarshal(got.Body.Bytes(), &s) // some responses are booleans
	return s.ID + s.AccessorID
}

// stored returns an object without its indexes and hash.
func (p aclPages) stored(path string) string {
	return regexp.MustCompile(`"(Hash|ModifyIndex)":[^,}]*`).ReplaceAllString(call(p.api, "GET", "/v1/"+path, "").Body.String(), "")
}

func (p aclPages) has(path string, wants ...string) {
	p.Helper()
	for _, want := range wants {
		if got := p.stored(path); !strings.Contains(got, want) {
			p.Errorf("%s lacks %s: %s", path, want, got)
		}
	}
}

func (p aclPages) open(page string, edits ...string) url.Values {
	return browserForm(call(p.api, "GET", "/ui/dc1/"+page, ""), edits...)
}

func (p aclPages) post(page string, form url.Values) *httptest.ResponseRecorder {
	return call(p.api, "POST", "/ui/dc1/"+page, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

var (
	aclControl = regexp.MustCompile(`(?s)<(input|select|textarea)([^>]*? name="([^"]*)"[^>]*)>(?:\n(.*?)</textarea>|(<option.*?)</select>)?`)
	aclInput   = regexp.MustCompile(` value="([^"]*)"`)
	aclOption  = regexp.MustCompile(`<option(?: value="([^"]*)")?( selected)?>([^<]*)`)
	anyNewline = regexp.MustCompile(`\r\n|\r|\n`)
)

// browserForm returns what a browser submits for a page's form, with some fields replaced.
func browserForm(page *httptest.ResponseRecorder, edits ...string) url.Values {
	_, text, _ := strings.Cut(page.Body.String(), "<main")
	form := url.Values{}
	text = regexp.MustCompile(`(<input[^>]*>)\n`).ReplaceAllString(text, "$1")
	for _, m := range aclControl.FindAllStringSubmatch(text, -1) {
		value := anyNewline.ReplaceAllString(m[4], "\r\n")
		if v := aclInput.FindStringSubmatch(m[2]); v != nil {
			value = anyNewline.ReplaceAllString(v[1], "")
		}
		for i, o := range aclOption.FindAllStringSubmatch(m[5], -1) {
			if i == 0 || o[2] != "" {
				if value = o[1]; !strings.Contains(o[0], "value=") {
					value = o[3]
				}
			}
		}
		if !strings.Contains(m[2], `"checkbox"`) && !strings.Contains(m[2], `"radio"`) || strings.Contains(m[2], " checked") {
			form.Add(m[3], html.UnescapeString(value))
		}
	}
	for pair := range slices.Chunk(edits, 2) {
		form.Set(pair[0], pair[1])
	}
	return form
}

// aclForm is the form of an object in the API. body has a %s for the description.
type aclForm struct{ page, remove, path, body string }

// objects creates one object of each kind, with values that a form does not reproduce, in an order in which they can be deleted.
func (p aclPages) objects() (all []aclForm) {
	const method = `{"Name":"m","Type":"jwt","DisplayName":"M","MaxTokenTTL":"90m0.5s","Config":{"JWKSURL":"https://ci.example"},"Description":"%s"}`
	const description = ` two\r\nlines `
	p.put("acl/auth-method", fmt.Sprintf(method, description))
	p.put("config", `{"Kind":"service-defaults","Name":"db","Protocol":"http"}`)
	p.put("acl/policy", `{"Name":"z"}`)
	const links = `"Policies":[{"Name":"z"},{"Name":"global-management"}],"ServiceIdentities":[{"ServiceName":"web","Datacenters":["dc1"]}],"Description":"%s"}`
	for _, o := range [][3]string{
		{"tokens", "token", `{"ExpirationTime":"2999-01-02T03:04:05.678Z",` + links},
		{"roles", "role", `{"Name":"r",` + links},
		{"policies", "policy", `{"Name":"p","Rules":"\n# a\r\nacl = \"read\"\n ","Datacenters":["dc2","dc1"],"Description":"%s"}`},
		{"auth-methods/m/rules", "binding-rule", `{"AuthMethod":"m","BindType":"role","BindName":"x","Description":"%s"}`},
	} {
		id := p.put("acl/"+o[1], fmt.Sprintf(o[2], description))
		all = append(all, aclForm{"acls/" + o[0] + "/" + id + "/edit", "acls/" + o[0] + "/" + id + "/delete", "acl/" + o[1] + "/" + id, o[2]})
	}
	intention := aclForm{"intentions/web/db", "intentions/web/db/delete", "connect/intentions/exact?source=web&destination=db",
		`{"Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/a ","Methods":["PUT","GET"]}}],"Description":"%s"}`}
	p.put(intention.path, fmt.Sprintf(intention.body, description))
	return append(all, intention, aclForm{"acls/auth-methods/m/edit", "acls/auth-methods/m/delete", "acl/auth-method/m", method})
}

func TestUntouchedFieldsAreKept(t *testing.T) {
	p := newACLPages(t)
	for _, o := range p.objects() {
		before := p.stored(o.path)
		shows(t, o.page, p.post(o.page, p.open(o.page)), http.StatusSeeOther, "")
		if after := p.stored(o.path); after != before {
			t.Errorf("saving changes\n%s to\n%s", before, after)
		}
		p.post(o.page, p.open(o.page, "description", "new"))
		if after := p.stored(o.path); after != strings.Replace(before, ` two\r\nlines `, "new", 1) {
			t.Errorf("a new description changes\n%s to\n%s", before, after)
		}
	}
	id := p.put("acl/policy", `{"Name":"crlf","Rules":"# a\r\n"}`)
	page := "acls/policies/" + id + "/edit"
	p.post(page, p.open(page, "rules", "# a\r\n# b\r\n"))
	p.has("acl/policy/"+id, `"# a\r\n# b\r\n"`)
}

func TestSimultaneousSaves(t *testing.T) {
	p := newACLPages(t)
	for _, o := range p.objects() {
		for round := range 15 {
			var users sync.WaitGroup
			statuses := make([]int, 2)
			for i, form := range []url.Values{p.open(o.page, "description", fmt.Sprint("a", round)), p.open(o.page, "description", fmt.Sprint("b", round))} {
				users.Go(func() { statuses[i] = p.post(o.page, form).Code })
			}
			users.Wait()
			if slices.Sort(statuses); statuses[0] != http.StatusSeeOther || statuses[1] != http.StatusConflict {
				t.Fatalf("%s: %v", o.page, statuses)
			}
		}
	}
}

func TestDeletionOfChangedObject(t *testing.T) {
	p := newACLPages(t)
	for _, o := range p.objects() {
		form := p.open(o.remove)
		p.put(o.path, fmt.Sprintf(o.body, "theirs"))
		got := p.post(o.remove, form)
		shows(t, o.remove, got, http.StatusConflict, "Description (changed by another client)\ntheirs")
		shows(t, o.remove, p.post(o.remove, browserForm(got)), http.StatusSeeOther, "")
		if got := call(p.api, "GET", "/v1/"+o.path, ""); got.Code < http.StatusBadRequest {
			t.Errorf("%s is not deleted", o.path)
		}
	}
}

func TestConflictKeepsBothChanges(t *testing.T) {
	p := newACLPages(t)
	resolve := func(page string, form url.Values, want string) {
		t.Helper()
		got := p.post(page, form)
		shows(t, page, got, http.StatusConflict, want)
		shows(t, page, p.post(page, browserForm(got)), http.StatusSeeOther, "")
	}
	policy := p.put("acl/policy", `{"Name":"p","Rules":"# old"}`)
	page := "acls/policies/" + policy + "/edit"
	form := p.open(page, "rules", "# mine", "name", "q")
	p.put("acl/policy/"+policy, `{"Name":"p","Rules":"# theirs","Description":"b\nc","Datacenters":["dc2"]}`)
	resolve(page, form, "Name (changed by you; saving overwrites this)\np|Description (changed by another client)\nb\nc|Datacenters (changed by another client)\ndc2|saving overwrites this)\n# theirs")
	p.has("acl/policy/"+policy, `"Name":"q","Description":"b\nc","Rules":"# mine","Datacenters":["dc2"]`)

	p.put("acl/policy", `{"Name":"other"}`)
	token := p.put("acl/token", `{"Policies":[{"Name":"global-management"}]}`)
	page = "acls/tokens/" + token + "/edit"
	form, clone := p.open(page), p.open("acls/tokens/"+token+"/clone")
	form.Add("policy", policy)
	p.put("acl/token/"+token, `{"Policies":[{"Name":"other"}],"ServiceIdentities":[{"ServiceName":"web"}]}`)
	shows(t, "a clone", p.post("acls/tokens/"+token+"/clone", clone), http.StatusConflict, "Policies (changed by another client)\nother")
	resolve(page, form, "merged below)\nother|Service identities (changed by another client)\nweb")
	if p.has("acl/token/"+token, `"other"`, `"q"`, `"web"`); strings.Contains(p.stored("acl/token/"+token), "global-management") {
		t.Error("the merge grants a revoked policy")
	}

	const exact = "connect/intentions/exact?destination=db&source="
	p.put("config", `{"Kind":"service-defaults","Name":"db","Protocol":"http"}`)
	p.put(exact+"web", `{"Action":"allow"}`)
	form = p.open("intentions/web/db", "description", "mine")
	p.put(exact+"api", `{"Action":"allow"}`)
	shows(t, "another source's change", p.post("intentions/web/db", form), http.StatusSeeOther, "")
	form = p.open("intentions/web/db", "description", "again")
	p.put(exact+"web", `{"Description":"mine","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/admin"}}]}`)
	resolve("intentions/web/db", form, "Action (changed by another client)|Permissions (changed by another client)\n1. deny: path begins with /admin")
	p.has(exact+"web", `"again"`, `"PathPrefix":"/admin"`)
}

func TestRenameOfBoundName(t *testing.T) {
	p := newACLPages(t)
	p.put("acl/auth-method", `{"Name":"m","Type":"jwt","Config":{"JWKSURL":"https://ci.example","ClaimMappings":{"t":"team"}}}`)
	for _, kind := range [][2]string{{"role", "roles"}, {"policy", "policies"}} {
		for _, name := range []string{"Ops", "team-${value.team}"} {
			p.put("acl/binding-rule", fmt.Sprintf(`{"AuthMethod":"m","BindType":%q,"BindName":%q}`, kind[0], name))
		}
		for name, warns := range map[string]bool{"ops": true, "team-a": true, "free": false} {
			id := p.put("acl/"+kind[0], `{"Name":"`+name+`"}`)
			page := "acls/" + kind[1] + "/" + id + "/edit"
			shows(t, "another case", p.post(page, p.open(page, "name", strings.ToUpper(name))), http.StatusSeeOther, "")
			got := p.post(page, p.open(page, "name", "new-"+name))
			if warns {
				shows(t, name, got, http.StatusConflict, "Binding rules refer to the name|auth method m: "+kind[0])
				p.has("acl/"+kind[0]+"/"+id, `"`+strings.ToUpper(name)+`"`)
				p.post(page, browserForm(got))
			}
			p.has("acl/"+kind[0]+"/"+id, `"new-`+name+`"`)
		}
	}
}

// TestInvalidFormsWriteNothing also covers the forms that write in several steps.
func TestInvalidFormsWriteNothing(t *testing.T) {
	p := newACLPages(t)
	p.put("connect/intentions/exact?source=api&destination=db", `{"Action":"allow"}`)
	p.put("acl/role", `{"Name":"taken"}`)
	l7 := []string{"source", "web", "destination", "DB", "action", "l7", "p1.path", "/", "protocol", "http"}
	for _, tt := range []struct {
		page, want string
		fields     []string
	}{
		{"acls/tokens/create", "7d is not a duration|168h", []string{"object", "a/", "ttl", "7d"}},
		{"acls/tokens/create", "cannot be less than 1m", []string{"object", "a/", "ttl", "5s"}},
		{"acls/tokens/create", "The token was not saved|Not A Name", []string{"object", "a/", "services", "Not A Name"}},
		{"acls/tokens/create", `New permission 1 has no name|service_prefix "" { policy = "write" }`, []string{"resource", "service_prefix"}},
		{"acls/tokens/create", "The token was not saved|a closing } is missing", []string{"rules", "nonsense {"}},
		{"acls/roles/create", "already exists", []string{"object", "a/", "name", "taken"}},
		{"acls/policies/create", "The policy was not saved", []string{"name", "a b"}},
		{"intentions/create", `"db" already has intentions`, l7},
		{"intentions/create", `"db" already has intentions`, []string{"source", "web", "destination", "DB", "action", "deny"}},
		{"intentions/create", "Invalid source or destination", []string{"source", "a/b/c/d", "destination", "db", "action", "deny"}},
	} {
		before := p.agent.fsm.View().LastIndex()
		shows(t, tt.want, p.post(tt.page, p.open(tt.page, tt.fields...)), http.StatusBadRequest, tt.want)
		if p.agent.fsm.View().LastIndex() != before {
			t.Errorf("%s: the form has written something", tt.want)
		}
	}
	shows(t, "a valid token", p.post("acls/tokens/create", p.open("acls/tokens/create", "object", "a/", "description", "ci", "ttl", "8h")), http.StatusSeeOther, "")
	var tokens []*wire.ACLToken
	if err := json.Unmarshal(call(p.api, "GET", "/v1/acl/tokens", "").Body.Bytes(), &tokens); err != nil || len(tokens) != 1 || !tokens[0].Expires() || tokens[0].Policies[0].Name != "ci" {
		t.Errorf("the tokens are %s", p.stored("acl/tokens"))
	}
	shows(t, "an invalid access", call(p.api, "GET", "/ui/dc1/acls/explain?resource=node&access=list", ""), http.StatusBadRequest, "Choose read or write")
}
