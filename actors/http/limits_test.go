package http

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

func TestLimits(t *testing.T) {
	a := newTestAgent(t).api(t)
	send := func(method, target, body string) error {
		if got := call(a, method, target, body); got.Code >= 400 {
			return errors.New(got.Body.String())
		}
		return nil
	}
	// list returns a text with n elements, without a comma at the end.
	list := func(n int, element string) string { return strings.TrimSuffix(strings.Repeat(element+",", n), ",") }
	long := func(n int) string { return strings.Repeat("x", n) }
	repeated := func(n int) string { return strings.Repeat("a", n%1000) + strings.Repeat("a{1000}", n/1000) }
	filter := func(expression string) error {
		return send("GET", "/v1/health/service/web?filter="+url.QueryEscape(expression), "")
	}
	query := func(fields string) error { return send("POST", "/v1/query", `{"Service":{"Service":"web"`+fields) }
	actortest.TryLimits(t, "HTTP", map[string]func(n int) error{
		"value in the KV store": func(n int) error { return send("PUT", "/v1/kv/a", long(n)) },
		"values of a transaction together, and the rest of its body": func(n int) error {
			half := func(n int) string { return base64.StdEncoding.EncodeToString([]byte(long(n))) }
			return send("PUT", "/v1/txn", fmt.Sprintf(`[{"KV":{"Verb":"set","Key":"a","Value":"%s"}},{"KV":{"Verb":"set","Key":"b","Value":"%s"}}]`, half(n/2), half(n-n/2)))
		},
		"operations of a transaction": func(n int) error {
			return send("PUT", "/v1/txn", "["+list(n, `{"KV":{"Verb":"set","Key":"a"}}`)+"]")
		},
		"any other body": func(n int) error {
			body := `{"Node":"n","Address":"a"}`
			return send("PUT", "/v1/catalog/register", body+strings.Repeat(" ", n-len(body)))
		},
		"parameters of a request": func(n int) error {
			return send("GET", "/v1/catalog/nodes?"+strings.ReplaceAll(list(n, "a=b"), ",", "&"), "")
		},
		"levels of JSON": func(n int) error { // the body is one level, the service another one, and its proxy, too
			deep := strings.Repeat(`{"a":`, n-4) + "1" + strings.Repeat("}", n-4)
			return send("PUT", "/v1/agent/service/register", `{"Name":"web","Kind":"connect-proxy","Port":1,"Proxy":{"DestinationServiceName":"db","Config":{"a":{"b":`+deep+`}}}}`)
		},
		"objects and lists in JSON": func(n int) error {
			return send("PUT", "/v1/config", `{"Kind":"http-route","Name":"web","Rules":[`+list(n-2, `{}`)+`]}`)
		},
		"length of a name in JSON": func(n int) error {
			return send("PUT", "/v1/config", `{"Kind":"proxy-defaults","Name":"global","Config":{"`+long(n)+`":1}}`)
		},
		"filter expression":                        func(n int) error { return filter(`Service.ID == "` + long(n-len(`Service.ID == ""`)) + `"`) },
		"levels of `not` and brackets in a filter": func(n int) error { return filter(strings.Repeat("not ", n-1) + `Service.ID == a`) },
		"length of a value of metadata": func(n int) error {
			return send("PUT", "/v1/agent/service/register", `{"Name":"web","Meta":{"a":"`+long(n)+`"}}`)
		},
		"instructions of the regular expressions in a filter": func(n int) error { return filter(`Service.ID matches "` + repeated(n) + `"`) },
		"instructions of the regular expression in a template of a prepared query": func(n int) error {
			return query(`},"Name":"q","Template":{"Type":"name_prefix_match","Regexp":"` + repeated(n) + `"}}`)
		},
		"items of a list in a prepared query": func(n int) error { return query(`,"Tags":[` + list(n, `"a"`) + `]},"Name":"q2"}`) },
		"checks of a service of this agent": func(n int) error {
			return send("PUT", "/v1/agent/service/register", `{"Name":"web","Checks":[`+list(n, `{"TTL":"1h"}`)+`]}`)
		},
		"unknown fields with a value in a registration or a session": func(n int) error {
			return send("PUT", "/v1/agent/service/register", `{"Name":"web",`+list(n, `"Future":1`)+`}`)
		},
		"metadata pairs of a service": func(n int) error {
			pairs := make([]string, n)
			for i := range pairs {
				pairs[i] = fmt.Sprintf(`"a%d":"b"`, i)
			}
			return send("PUT", "/v1/agent/service/register", `{"Name":"web","Meta":{`+strings.Join(pairs, ",")+`}}`)
		},
	})
}
