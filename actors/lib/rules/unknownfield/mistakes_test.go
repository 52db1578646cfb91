package unknownfield

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestMistaken(t *testing.T) {
	for _, tt := range []struct {
		into               reflect.Type
		mistaken, accepted []string
	}{{
		reflect.TypeFor[wire.ServiceDefinition](),
		[]string{
			`{"Cheks":[{"TTL":"1s"}]}`, `{"HealthCheck":"http://a"}`, `{"Probes":[{"tcp":"a:1"}]}`, `{"HTTP":"http://a"}`, `{"Check":{"Timout":"1s"}}`,
			`{"Check":{"DeregisterAfter":"1m"}}`, `{"Check":{"TTL":"1s"},"check":{"TTL":"2s"}}`, `{"Connect":{"SidecarService":{"Cheks":[{"TTL":"1s"}]}}}`,
			`{"Check":{"UDP":"a:1","UDP":"a:2"}}`, `{"Check":{"H2PING":"a:1","h2ping":"a:2"}}`, `{"Check":{"Args":["a"],"Args":["b"]}}`,
			`{"Check":{"Script":"a","Script":"b"}}`, `{"Check":{"Endpoint":"http://a","HTTP":null}}`, `{"Checks":[{"URL":"http://a","Interval":"1s"}]}`,
		},
		[]string{
			`{"Service":"web","ContentHash":"1","Datacenter":"dc1"}`, `{"ServiceWeights":{"Passing":1}}`, `{"Future":{"A":[1]}}`, `{"Cheks":null}`,
			`{"Check":null,"check":{"TTL":"1s"}}`, `{"Check":{"Id":"a","ServiceID":"web"}}`, `{"enabletagoverride":true,"tagged_addresses":{}}`,
			`{"Proxy":{"Upstreams":[{"DestinationNamespace":"default"}]}}`, `{"Check":{"TTL":"1s","Future":1}}`, `{"Check":{"Future":null}}`,
		},
	}, {
		reflect.TypeFor[wire.CheckDefinition](),
		[]string{`{"Service":"web"}`, `{"Check":{"TTL":"1s"}}`},
		[]string{`{"Output":"ok","ServiceTags":["a"]}`, `{"serviceid":"web","docker_container_id":"a","script":"true"}`},
	}, {
		reflect.TypeFor[wire.RegisterRequest](),
		[]string{`{"Service":{"Check":{"TTL":"1s"}}}`, `{"Check":{"service_id":"web"}}`},
		[]string{`{"WriteRequest":{"Token":"a"}}`, `{"Check":{"HTTP":"http://a","Definition":{"IntervalDuration":"1s"}}}`},
	}, {
		reflect.TypeFor[wire.Session](),
		[]string{`{"TLL":"10s"}`, `{"Behaviour":"delete"}`, `{"Check":["a"]}`},
		[]string{`{"Datacenter":"dc1","dc":"dc1","lock_delay":"1s"}`},
	}} {
		for _, body := range slices.Concat(tt.mistaken, tt.accepted) {
			if got := slices.ContainsFunc(Find([]byte(body), tt.into), (*Field).Mistaken); got != slices.Contains(tt.mistaken, body) {
				t.Errorf("%s in %s: mistaken is %t", body, tt.into, got)
			}
		}
	}
}

func TestManyUnknownFields(t *testing.T) {
	for _, tt := range []struct {
		member   string
		count    int
		mistaken bool
	}{{`"Future":1,`, maxCompared, false}, {`"Future":1,`, maxCompared + 1, true}, {`"Future":null,`, 2 * maxCompared, false}} {
		body := "{" + strings.Repeat(tt.member, tt.count) + `"Name":"web"}`
		if got := slices.ContainsFunc(Find([]byte(body), reflect.TypeFor[wire.ServiceDefinition]()), (*Field).Mistaken); got != tt.mistaken {
			t.Errorf("%d times %s mistaken is %t", tt.count, tt.member, got)
		}
	}
}
