package match

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

// TestPath lists what Envoy 1.40 forwards with the same settings.
func TestPath(t *testing.T) {
	const rejected = "rejected"
	for n, cases := range map[Normalization]map[string]string{
		{}: {
			"/": "/", "/%61dmin": "/admin", "/pub/../admin": "/admin", "/a/%2e%2E/b": "/b", "/a/..": "/", "/a/.": "/a/", "/../a": "/a", "/a//../b": "/a/b",
			`/a\..\b`: "/b", "/a/..;x=1/b": "/b", "/a/%2e%2e;/b": "/a/..;/b", "/a/...": "/a/...", "/.a/..b": "/.a/..b", "//a//": "//a//",
			"/a%2f..%2Fb": "/a%2f..%2Fb", "/%c3%a9%40%7e": "/%c3%a9%40~", "/a|b^{}": "/a%7Cb%5E%7B%7D", "/%2561": "/%2561", "/%%36%31": "/%2561",
			"/%2%65": "/%252e", "/a%zz%": "/a%zz%", "/a%00": rejected, "/a#b": rejected, "*": rejected,
		},
		{InsecureDisablePathNormalization: true}:                     {"/a/../%61": "/a/../%61", "/a%00": "/a%00"},
		{InsecureDisablePathNormalization: true, MergeSlashes: true}: {"//a/..///": "/a/../"},
		{MergeSlashes: true}:                                {"/": "/", "///": "//", "//a//b/": "/a/b/", "/a//../b": "/a/b", `/a/\b`: "/a/b"},
		{PathWithEscapedSlashesAction: "KEEP_UNCHANGED"}:    {"/a%2Fb": "/a%2Fb"},
		{PathWithEscapedSlashesAction: rejectRequest}:       {"/a%2Fb": rejected, "/a%5cb": rejected, "/a%252Fb": "/a%252Fb"},
		{PathWithEscapedSlashesAction: unescapeAndForward}:  {"/a%2f..%2Fb": "/b", "/a%5c..%5Cb": "/b", "/a%2f/b": "/a//b"},
		{PathWithEscapedSlashesAction: unescapeAndRedirect}: {"/a%2f..%2Fb": "redirect /b", "/a/../b": "/b"},
	} {
		for raw, want := range cases {
			got, redirect, err := n.Path(raw)
			if err != nil {
				got = rejected
			} else if redirect {
				got = "redirect " + got
			}
			if got != want {
				t.Errorf("%+v: %s becomes %s, want %s", n, raw, got, want)
			}
		}
	}
}

func TestHeaders(t *testing.T) {
	for action, want := range map[string]string{"": "2 false", "ALLOW": "2 false", dropHeader: "1 false", rejectRequest: "2 true"} {
		h := http.Header{"X_user": {"a"}, "X-User": {"a_b"}}
		err := Normalization{HeadersWithUnderscoresAction: action}.Headers(h)
		if got := fmt.Sprint(len(h), errors.Is(err, ErrUnderscore)); got != want {
			t.Errorf("%q: headers and rejection are %s, want %s", action, got, want)
		}
	}
}

func TestUnknownActionsReject(t *testing.T) {
	for _, tt := range []struct{ stored, want Normalization }{
		{Normalization{PathWithEscapedSlashesAction: "reject"}, Normalization{PathWithEscapedSlashesAction: rejectRequest}},
		{Normalization{HeadersWithUnderscoresAction: "KEEP_UNCHANGED"}, Normalization{HeadersWithUnderscoresAction: rejectRequest}},
	} {
		settings := api.RequestNormalizationMeshConfig(tt.stored)
		entry := &api.MeshConfigEntry{HTTP: &api.MeshHTTPConfig{Incoming: &api.MeshDirectionalHTTPConfig{RequestNormalization: &settings}}}
		if got := NormalizationOf(entry); got != tt.want || CheckNormalization(entry) == nil {
			t.Errorf("%+v is valid, or takes effect as %+v", tt.stored, got)
		}
	}
}

// TestRestrictingIncludesGranting generates paths and path rules. A deny must match whatever an allow with the same rule matches, and
// normalizing twice must change nothing that a rule could see.
func TestRestrictingIncludesGranting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{"/", "/", "a", "b", "%61", "%2F", "%40", "@", "%", "2", ";", "|", "+", "é", `\`, "%20"}
	generate := func() string {
		var path strings.Builder
		for range random.IntN(5) {
			path.WriteString(parts[random.IntN(len(parts))])
		}
		return "/" + path.String()
	}
	granted := 0
	for range 500 {
		literal := generate()
		path, _, err := Normalization{}.Path(literal)
		if again, _, _ := (Normalization{}).Path(path); err != nil || again != path {
			t.Fatalf("%s becomes %s, then %s: %v", literal, path, again, err)
		}
		for _, rule := range []api.IntentionHTTPPermission{{PathExact: literal}, {PathPrefix: literal}, {PathRegex: regexp.QuoteMeta(path) + "[^/]*"}, {PathRegex: `[/x]?\Q` + path}} {
			p, r := &api.IntentionPermission{HTTP: &rule}, &Request{Path: path}
			if !Granting(p, Normalization{}).Matcher().Matches(r) || !Restricting(p, Normalization{}).Matcher().Matches(r) {
				t.Errorf("%+v does not match %s", rule, path)
			}
			if r.Path, _, _ = (Normalization{}).Path(generate()); Granting(p, Normalization{}).Matcher().Matches(r) {
				if granted++; !Restricting(p, Normalization{}).Matcher().Matches(r) {
					t.Errorf("%+v allows %s, but would not deny it", rule, r.Path)
				}
			}
		}
	}
	if granted < 50 {
		t.Errorf("only %d generated paths matched", granted)
	}
}
