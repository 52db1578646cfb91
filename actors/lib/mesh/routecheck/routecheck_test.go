package routecheck

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestRoutes(t *testing.T) {
	set := func(name, value string) string {
		return `{"Destination":{"RequestHeaders":{"Set":{"` + name + `":"` + value + `"}}}}`
	}
	for _, c := range []struct {
		route, want string
		storedWorks bool
	}{
		{set("Host", "a.example:80"), "", true},
		{set("x", "100%% %HOSTNAME%"), "", true},
		{set("x", "100%"), "write %% for a percent sign", true},
		{set("host", "%REQ(x)%"), "without variables", false},
		{set(":authority", "a"), "pseudo-headers", false},
		{set("", "a"), "invalid header name", false},
		{set("x", `a\n`), "line break", false},
		{set("x", strings.Repeat("% ", 6000)), "longer than", false},
		{`{"Destination":{"RequestHeaders":{"Remove":["Host"]}}}`, "", true},
		{`{"Destination":{"ResponseHeaders":{"Remove":[":status"]}}}`, "pseudo-headers", false},
		{`{"Destination":{"ResponseHeaders":{"Add":{"Host":"a"}}}}`, "only be set in requests", false},
		{`{"Destination":{"PrefixRewrite":"/\r"}}`, "PrefixRewrite", false},
		{`{"Match":{"HTTP":{"Header":[{"Name":"a\n"}]}}}`, "line break", false},
		{`{"Match":{"HTTP":{"QueryParam":[{"Name":"` + strings.Repeat("a", 1025) + `"}]}}}`, "longer than", false},
		{`{"Match":{"HTTP":{"PathRegex":"/\\pL\\P{^Greek}\\\\p{x}\\Q\\p{y}\\E"}}}`, "", true},
		{`{"Match":{"HTTP":{"PathRegex":"/\\p{Letter}"}}}`, "does not know the class", false},
	} {
		var r api.ServiceRoute
		if err := json.Unmarshal([]byte(c.route), &r); err != nil {
			t.Fatal(err)
		}
		written, stored := Match(r.Match), Match(r.Match)
		if written == nil {
			written, stored = Written.Destination(r.Destination), Stored.Destination(r.Destination)
		}
		if (written == nil) != (c.want == "") || written != nil && !strings.Contains(written.Error(), c.want) || (stored == nil) != c.storedWorks {
			t.Errorf("%.100s: written: %v, stored: %v, want %q", c.route, written, stored, c.want)
		}
	}
}

func TestRegexEscapesFitLatin1(t *testing.T) {
	for regex, valid := range map[string]bool{`\x{00ff}\377`: true, `\\x{100}`: true, `\x{100}`: false, `[a-\x{10FFFF}]`: false, `\400`: false} {
		if err := Regex(regex); (err == nil) != valid {
			t.Errorf("%s: %v", regex, err)
		}
	}
}
