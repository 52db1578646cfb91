package match

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestRestrictingRegexMatchesEscapes(t *testing.T) {
	for regex, paths := range map[string]struct{ same, other string }{
		`/v1/jobs/[^/]+:delete`: {"/v1/jobs/1:delete /v1/jobs/1%3Adelete /v1/jobs/1%253adelete", "/v1/jobs/1%3Aget /v1/jobs/1"},
		`/u/a@b`:                {"/u/a@b /u/a%40b /u/%2561@b", "/u/a%41b /u/A@b"},
		`/u/a%40b`:              {"/u/a@b /u/a%40b", "/u/ab"},
		`/u/[a-z@]{2,3}`:        {"/u/a%40b /u/%40%40", "/u/%40 /u/a%3Ab /u/a%40bc"},
		`/u/[^0-9]+`:            {"/u/a%40b /u/%C3%A9", "/u/a1"},
		`/caf%C3%A9`:            {"/caf%C3%A9 /caf%c3%a9", "/caf%C3%A8"},
		`/a%[A-F]{2}`:           {"/a%AB /a%ab", "/aAB"},
		`/caf./x`:               {"/cafe/x /caf%C3%A9/x /caf%40/x", "/caf%C3%A9%C3%A9/x /caf/x"},
		`(?i)/a b\x2b\53`:       {"/A%20b++ /%2541%20b%2B%2b", "/ab++"},
		`/a[/]x`:                {"/a//x /a%2Fx", "/ax"},
		`.*%2F.*|.*%2e.*`:       {"/a%2Fb /a%2fb /a%252E", "/a/b.c"},
		`^(/[^/]{1,100}){10,}$`: {"/a/b/c/d/e/f/g/h/i/%40", "/a/b"},
		`/a{,}`:                 {"/a%7B,%7D", "/a"},
		`/(.{1000}|.{999}b)`:    {"/" + strings.Repeat("c", 1000), "/a"},
	} {
		m := Restricting(&api.IntentionPermission{HTTP: &api.IntentionHTTPPermission{PathRegex: regex}}, Normalization{}).Matcher()
		for want, list := range map[bool]string{true: paths.same, false: paths.other} {
			for path := range strings.FieldsSeq(list) {
				if m.Matches(&Request{Path: path}) != want {
					t.Errorf("%s must match %.40s: %t", regex, path, want)
				}
			}
		}
	}
}
