package ui

import (
	"encoding/json"
	"html"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-bexpr"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// formAPI is a fakeAPI that evaluates filters on web's proxies, and records writes.
type formAPI struct {
	*fakeAPI
	proxies wire.CheckServiceNodes
	writes  []string // "URL BODY"
	reject  string   // a write that contains this string fails its check-and-set, or is denied
}

// newFormAPI has the TCP service web, whose proxies have these versions as metadata and as tags.
func newFormAPI(versions ...string) *formAPI {
	f := &formAPI{fakeAPI: withMesh(cluster("web"), "web")}
	for _, v := range versions {
		s := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Meta: map[string]string{"version": v}, Tags: []string{"prod", v}}
		f.proxies = append(f.proxies, wire.CheckServiceNode{Node: &wire.Node{}, Service: s})
	}
	f.answers["/v1/discovery-chain/web"] = json.RawMessage(`{"Chain": {"Protocol": "tcp"}}`)
	f.answers["/v1/config/service-defaults/web"] = json.RawMessage(`{"Kind": "service-defaults", "Name": "web", "Future": 1, "ModifyIndex": 5}`)
	delete(f.answers, "/v1/config/service-splitter/web")
	return f
}

func (f *formAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Query().Get("cas") == version(math.MaxUint64): // a valid write's dry run
		http.Error(w, wire.ErrCASConflict.Error(), http.StatusConflict)
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		write := r.URL.RequestURI() + " " + strings.Join(strings.Fields(string(body)), " ")
		rejected := f.reject != "" && strings.Contains(write, f.reject)
		if !rejected {
			f.writes = append(f.writes, write)
		} else if r.URL.Path != "/v1/config" {
			w.WriteHeader(http.StatusForbidden)
		}
		_ = json.NewEncoder(w).Encode(!rejected)
	case r.URL.Path == "/v1/health/connect/web":
		found := slices.Clone(f.proxies)
		if filter, err := bexpr.CreateEvaluator(r.URL.Query().Get("filter")); err == nil {
			found = slices.DeleteFunc(found, func(n wire.CheckServiceNode) bool { matches, _ := filter.Evaluate(n); return !matches })
		}
		_ = json.NewEncoder(w).Encode(found)
	default:
		f.fakeAPI.ServeHTTP(w, r)
	}
}

var (
	formControl = regexp.MustCompile(`(?s)<input [^>]*>|<select .*?</select>`)
	controlName = regexp.MustCompile(` name="([^"]*)"`)
	inputValue  = regexp.MustCompile(` value="([^"]*)"`)
	formOptions = regexp.MustCompile(`<option(?: value="([^"]*)")?( selected)?>([^<]*)`)
)

// filledIn returns what a browser would submit for the main form of a page, with some fields replaced.
func filledIn(page string, replaced ...string) url.Values {
	_, page, _ = strings.Cut(page, "<main")
	form := url.Values{}
	for _, control := range formControl.FindAllString(page, -1) {
		value := "on"
		if m := inputValue.FindStringSubmatch(control); m != nil {
			value = m[1]
		}
		for i, m := range formOptions.FindAllStringSubmatch(control, -1) {
			if i == 0 || m[2] != "" {
				if value = m[1]; !strings.Contains(m[0], "value=") {
					value = m[3]
				}
			}
		}
		if ticked := strings.Contains(control, `type="checkbox"`) || strings.Contains(control, `type="radio"`); !ticked || strings.Contains(control, " checked") {
			form.Add(controlName.FindStringSubmatch(control)[1], html.UnescapeString(value))
		}
	}
	for pair := range slices.Chunk(replaced, 2) {
		form.Set(pair[0], pair[1])
	}
	return form
}

func TestPermissionsForm(t *testing.T) {
	const page = "/ui/dc1/intentions/db/web"
	jwt := &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: hostile, VerifyClaims: []*api.IntentionJWTClaimVerification{{Path: []string{"a"}, Value: "b"}}}}}
	stored := []*api.IntentionPermission{
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathRegex: `/a\d+`, Methods: []string{"GET", "TRACE"}}},
		{Action: "allow", JWT: jwt, HTTP: &api.IntentionHTTPPermission{PathExact: "/" + hostile, Header: []api.IntentionHTTPHeaderPermission{
			{Name: "a", Present: true, Invert: true}, {Name: "b", Exact: " x", IgnoreCase: true}, {Name: "c", Prefix: "x"}, {Name: "d", Suffix: "x"}, {Name: "e", Contains: "x"}, {Name: "f", Regex: "x"},
		}}},
	}
	f := newFormAPI()
	f.answers["/v1/discovery-chain/web"] = json.RawMessage(`{"Chain": {"Protocol": "grpc"}}`)
	f.answers["/v1/connect/intentions/exact"] = &wire.Intention{SourceName: "db", DestinationName: "web", Permissions: stored}
	h := handler(f)
	text := get(h, page).Body.String()
	shows(t, text, page, `value="l7" checked|Permission 1|Permission 2|JWT requirement, which is kept|are <b>denied</b> by the default`)
	if strings.Contains(text, "<script>") {
		t.Error("the page has markup of a user")
	}
	for _, button := range []string{"add", "up 3", "down 1", "remove 1", "header 1", "remove 1 1", "up 2", "up 1", "down 2", "remove 9", "remove 1 9", "x"} {
		text = post(h, page, filledIn(text, "edit", button)).Body.String()
	}
	if len(f.writes) > 0 {
		t.Fatalf("a button has saved %q", f.writes)
	}
	post(h, page, filledIn(text))
	var saved wire.Intention
	if _, body, _ := strings.Cut(strings.Join(f.writes, ""), " "); json.Unmarshal([]byte(body), &saved) != nil || saved.Action != "" ||
		!reflect.DeepEqual(saved.Permissions, []*api.IntentionPermission{stored[1], stored[0]}) {
		t.Errorf("the swapped permissions were saved as %q", f.writes)
	}
	stored[0].Action = "allow"
	shows(t, post(h, page, filledIn(text)).Body.String(), "another client's change", "Edit conflict")
}

func TestPermissionsRejected(t *testing.T) {
	const page = "/ui/dc1/intentions/create"
	f := newFormAPI()
	delete(f.answers, "/v1/connect/intentions/exact")
	h := handler(f)
	form := func(more ...string) url.Values {
		return filledIn(get(h, page).Body.String(), append([]string{"source", "db", "destination", "web", "action", "l7", "p1.path", "/", "protocol", "http"}, more...)...)
	}
	for want, fields := range map[string][]string{
		"Permission 1 is incomplete|no condition":          {"p1.path", ""},
		"Permission 1 is invalid|PathPrefix doesn't start": {"p1.path", "admin"},
		"Permission 2 is invalid|regular expression":       {"p2.action", "deny", "p2.test", "regex", "p2.path", "("},
		"A header has no name":                             {"p1.h1.name", "", "p1.h1.value", "x"},
		"needs either a value":                             {"p1.h1.name", "a", "p1.h1.test", "present", "p1.h1.value", "x"},
		"wildcarded destinations":                          {"destination", "*"},
		`web has the protocol tcp|name="protocol"`:         {"protocol", ""},
	} {
		shows(t, html.UnescapeString(post(h, page, form(fields...)).Body.String()), want, want)
	}
	if len(f.writes) > 0 {
		t.Fatalf("invalid forms have saved %q", f.writes)
	}
	post(h, page, form())
	inOrder(t, strings.Join(f.writes, "\n"), `/v1/config?cas=5|"Future": 1|"Protocol": "http"|intentions/exact|"PathPrefix":"/"`)
	f.reject = "intentions/exact"
	shows(t, post(h, page, form()).Body.String(), "half done", "The intention was not saved|Already saved|changes the protocol from tcp to http")

	f.answers["/v1/connect/intentions/exact"] = &wire.Intention{ID: "old", Action: "allow", Meta: map[string]string{"a": "b"}}
	shows(t, post(h, "/ui/dc1/intentions/db/web", form("index", withVersion(h, "/ui/dc1/intentions/db/web", nil).Get("index"))).Body.String(), "an ID", "This intention has legacy metadata")
}

const canaryURL = "/ui/dc1/services/web/canary"

var confirmButton = regexp.MustCompile(`name="confirm" value="(\w+)"`)

// previewed asks for a preview of a canary, and returns it with the form that confirms it.
func previewed(h http.Handler, fields ...string) (string, url.Values) {
	text := post(h, canaryURL, filledIn(get(h, canaryURL).Body.String(), append([]string{"protocol", "http"}, fields...)...)).Body.String()
	form := filledIn(text)
	if m := confirmButton.FindStringSubmatch(text); m != nil {
		form.Set("confirm", m[1])
	}
	return text, form
}

func TestCanary(t *testing.T) {
	f := newFormAPI("1", "1", "1", "0", "2")
	f.answers["/v1/config/service-resolver/web"] = json.RawMessage(`{"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "7s", "ModifyIndex": 3,
		"Subsets": {"old": {"Filter": "Service.Meta.version == 1", "OnlyPassing": true}, "v2": {"Filter": "Node.Node == a"}}}`)
	h := handler(f)
	text, form := previewed(h, "weight", "33.33")
	shows(t, text, "the preview", "1 (3 instances)|has the protocol tcp|>old<|66.67 %|3 of 3|>v2-2<|33.33 %|from this split: 1 instance|service-resolver|service-defaults|service-splitter")
	form.Set("weight", "50")
	shows(t, post(h, canaryURL, form).Body.String(), "another weight", "have changed since the last preview")
	if len(f.writes) > 0 {
		t.Fatalf("a preview has saved %q", f.writes)
	}
	form.Set("weight", "33.33")
	if got := post(h, canaryURL, form); got.Header().Get("Location") != "/ui/dc1/services/web/routing" {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	inOrder(t, strings.Join(f.writes, "\n"), `cas=3|"ConnectTimeout": "7s"|"OnlyPassing": true|"v2": { "Filter": "Node.Node == a" }|"v2-2": { "Filter": "Service.Meta.version == \"2\"" }`+
		`|cas=5|"Future": 1|"Protocol": "http"|cas=0|"Weight": 66.67, "ServiceSubset": "old"|"Weight": 33.33, "ServiceSubset": "v2-2"`)

	f.reject = "service-splitter"
	shows(t, post(h, canaryURL, form).Body.String(), "half done", "Edit conflict|Already saved|the subset v2-2|from tcp to http")
	text, _ = previewed(h, "by", "tag", "stable", "=prod", "canary", "=2")
	shows(t, html.UnescapeString(text), "overlapping tags", `4 of 4|"prod" in Service.Tags and "2" not in Service.Tags|1 of 1`)
	if text, _ = previewed(handler(newFormAPI("1", hostile)), "stable", "others"); strings.Contains(text, "<script>") || !strings.Contains(text, "Start the canary") {
		t.Errorf("with a hostile value:\n%s", text)
	}
}

func TestCanaryRejected(t *testing.T) {
	for want, tt := range map[string]struct {
		fields      []string
		kind, entry string
	}{
		"canary subset would be empty":     {fields: []string{"canary", "=9"}},
		"stable subset would be empty":     {fields: []string{"by", "tag", "stable", "others", "canary", "=prod"}},
		"has no healthy instance":          {fields: []string{"canary", "=0"}},
		"are the same":                     {fields: []string{"canary", "=1"}},
		"not a number":                     {fields: []string{"weight", "NaN"}},
		"Choose the protocol":              {fields: []string{"protocol", "tcp"}},
		"redirects its traffic":            {kind: api.ServiceResolver, entry: `{"Redirect": {"Service": "db"}}`},
		"sends traffic to another service": {kind: api.ServiceSplitter, entry: `{"Splits": [{"Weight": 100, "Service": "db"}]}`},
	} {
		f := newFormAPI("1", "1", "2", "0")
		f.proxies[3].Checks = wire.HealthChecks{{Status: wire.HealthCritical}}
		f.answers["/v1/config/"+tt.kind+"/web"] = json.RawMessage(tt.entry)
		if text, form := previewed(handler(f), tt.fields...); !strings.Contains(text, want) || form.Has("confirm") || len(f.writes) > 0 {
			t.Errorf("want %q, got the writes %q and:\n%s", want, f.writes, text)
		}
	}
}

// TestSubsetFilter checks on generated strings that a filter matches its own value and no other.
func TestSubsetFilter(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{`"`, `\`, "`", "/", "a", "é", " ", "\n", "-", "1", ".", `" or a != "`, "~"}
	generate := func() (text string) {
		for range 1 + random.IntN(4) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	label := regexp.MustCompile(`^[a-z]([a-z0-9-]*[a-z0-9])?$`)
	for range 200 {
		key, value, other := generate(), generate(), generate()
		if !label.MatchString(subsetName(value, "canary")) {
			t.Errorf("%q gives the subset name %q", value, subsetName(value, "canary"))
		}
		for _, by := range []string{byTag, byMeta + key} {
			for _, has := range []bool{true, false} {
				filter, err := bexpr.CreateEvaluator(subsetFilter(by, value, has))
				if err != nil {
					t.Fatal(err)
				}
				for _, own := range []string{value, other} {
					n := wire.CheckServiceNode{Service: &wire.NodeService{Tags: []string{own}, Meta: map[string]string{key: own}}}
					if got, err := filter.Evaluate(n); err != nil || got != (has == (own == value)) {
						t.Errorf("%s is %t for %q: %v", subsetFilter(by, value, has), got, own, err)
					}
				}
			}
		}
	}
}

func TestRotationPage(t *testing.T) {
	const page = "/ui/dc1/mesh/certificates/rotate"
	ca, err := connectca.First("a", "", nil, false, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	f := newFormAPI()
	f.answers["/v1/connect/ca/roots"], f.answers["/v1/connect/ca/configuration"] = wire.IndexedCARoots{ActiveRootID: ca.Active().ID, Roots: ca.Roots}, ca.Config
	h := handler(f)
	text := get(h, page).Body.String()
	shows(t, text, page, "Rotate the root certificate?|<button>Rotate the root")
	shows(t, post(h, page, filledIn(text, "index", "older")).Body.String(), "an old page", "The root has already changed")
	if got := post(h, page, filledIn(text)); got.Code != http.StatusSeeOther || len(f.writes) != 1 || !strings.HasPrefix(f.writes[0], "/v1/connect/ca/rotate") {
		t.Errorf("status %d, and the writes %q", got.Code, f.writes)
	}
	for answer, want := range map[string]string{"409 cannot rotate the root: wait for dc2": "Wait for dc2.", "500 rpc: can't find method ConnectCA.Rotate": "runs HashiCorp Consul"} {
		f.answers["/v1/connect/ca/rotate"] = answer
		shows(t, post(handler(f.fakeAPI), page, filledIn(text)).Body.String(), answer, "The root was not rotated|"+want)
	}
	ca.Config.Provider = connectca.Vault
	if text = get(h, page).Body.String(); !strings.Contains(text, "RootPKIPath") || strings.Contains(text, "<button>Rotate") {
		t.Errorf("with Vault:\n%s", text)
	}
}
