package endpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestOnlyNewNonASCIIRulesAreRejected(t *testing.T) {
	request := func(text string) *wire.ConfigEntryRequest {
		e, err := configentry.DecodeJSON([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		configentry.Normalize(e)
		return &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e}
	}
	intentions := func(source, regex, more string) string {
		return fmt.Sprintf(`{"Kind": "service-intentions", "Name": "api", "Sources": [{"Name": %q, "Permissions": [
			{"Action": "deny", "HTTP": {"Header": [{"Name": "x", "Regex": %q}]}}]}%s]}`, source, regex, more)
	}
	huge := "/" + strings.Repeat("[a-z]{1000}", 11)
	path := func(action string) string {
		return fmt.Sprintf(`{"Kind": "service-intentions", "Name": "api", "Sources": [{"Name": "web", "Permissions": [{"Action": %q, "HTTP": {"PathRegex": %q}}]}]}`, action, huge)
	}
	s := meshStore(t)
	write(t, s, func(tx *state.Tx) error {
		_, err := tx.ConfigEntryApply(request(intentions("web", "[äö]", "")))
		return err
	})
	for text, want := range map[string]string{
		intentions("web", "[äö]", `, {"Name": "job", "Action": "deny"}`): "<nil>",
		intentions("web", "(ä|ö)", ""):                                   "<nil>",
		intentions("web", "[äü]", ""):                                    "Sources[0].Permissions[0]: the regular expression",
		intentions("job", "[äö]", ""):                                    "proxies match bytes",

		path("deny"):  "too many to also match escaped paths",
		path("allow"): "<nil>",

		`{"Kind": "http-route", "Name": "r", "Rules": [{"Matches": [{"Path": {"Match": "regex", "Value": "` + huge + `"}}]}]}`: "too many",

		`{"Kind": "service-router", "Name": "api", "Routes": [{"Match": {"HTTP": {"QueryParam": [{"Name": "q", "Regex": "ä+"}]}}}]}`:      "proxies match bytes",
		`{"Kind": "http-route", "Name": "r", "Rules": [{"Matches": [{"Headers": [{"Name": "x", "Match": "regex", "Value": "(?i)ä"}]}]}]}`: "proxies match bytes",
	} {
		_, err := prepareEntry(&Env{View: s.View(), Rights: acl.Everything}, request(text), new(bool))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
