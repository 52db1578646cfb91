package definition

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func registrationOf(body string) (*messages.RegisterService, error) {
	var d wire.ServiceDefinition
	if err := json.Unmarshal([]byte(body), &d); err != nil {
		return nil, err
	}
	return Service(&d)
}

func TestEveryCheckTakesEffect(t *testing.T) {
	for checks, want := range map[string]string{
		`{"ID":"a","TTL":"1s"}`: "",
		`{"ID":"a","CheckID":"a","TTL":"1s"},{"ID":"a","TTL":"1s"}`:          "",
		`{"ID":"a","Args":["true"],"DockerContainerID":"c","Interval":"1s"}`: "",
		`{"ID":"a","CheckID":"b","TTL":"1s"}`:                                "both the ID",
		`{"ID":"a","TTL":"1s"},{"ID":"a","TTL":"2s"}`:                        "two checks",
		`{"HTTP":"http://a","TCP":"a:1","Interval":"1s"}`:                    "several types",
		`{"HTTP":"http://a","DockerContainerID":"c","Interval":"1s"}`:        "requires Args",
	} {
		r, err := registrationOf(`{"Name":"web","Checks":[` + checks + `]}`)
		if err == nil && (want != "" || r.Checks[0].Check.CheckID != "a") || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", checks, err, want)
		}
	}
}

func TestSeparateChecks(t *testing.T) {
	var all []*messages.RegisterService
	for _, name := range []string{"shop", "cart", "cart"} {
		r, err := registrationOf(`{"Name":"` + name + `","Check":{"ID":"c","TTL":"1s"}}`)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	SeparateChecks(all, nil)
	for i, want := range []string{"c:shop:moved", "c", "c"} {
		if got := all[i].Checks[0].Check.CheckID; got != want {
			t.Errorf("check %d has the ID %q, want %q", i, got, want)
		}
	}
}
