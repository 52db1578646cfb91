package match

import (
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestQuerySpellings(t *testing.T) {
	exact := func(value string) api.HTTPQueryMatch {
		return api.HTTPQueryMatch{Match: api.HTTPQueryMatchExact, Name: "a", Value: value}
	}
	regex := api.HTTPQueryMatch{Match: api.HTTPQueryMatchRegularExpression, Name: "b", Value: "^[0-9]$"}
	for _, tt := range []struct {
		conditions   []api.HTTPQueryMatch
		denied, open []string
	}{
		{[]api.HTTPQueryMatch{exact("1")}, []string{"a=%31", "%61=1", "a=2&a=1", "x=1;a=1", "x=?&a=%31&y"}, []string{"a=2", "a=%311", "aa=1", "x=?a=1", "a=2&x=%31"}},
		{[]api.HTTPQueryMatch{exact("é z")}, []string{"a=%C3%a9+z", "a=é%20%7A"}, []string{"a=%C3%A9z"}},
		{[]api.HTTPQueryMatch{exact("x%40y")}, []string{"a=x@y", "a=%78%40y"}, []string{"a=xy"}},
		{[]api.HTTPQueryMatch{exact("")}, []string{"%61", "%61=&b"}, []string{"a=1"}},
		{[]api.HTTPQueryMatch{{Match: api.HTTPQueryMatchPresent, Name: "a"}}, []string{"%61", "b&%61=2"}, []string{"b=a"}},
		{[]api.HTTPQueryMatch{regex}, []string{"b=%31", "%62=1", "b=x&b=1", "x=1;b=1"}, []string{"b=x", "b=x&c=%31", "c=%31"}},
		{[]api.HTTPQueryMatch{exact("1"), regex}, []string{"a=%31&b=1", "a=2&a=1&b=1"}, []string{"a=1&b=x", "a=2&b=%31"}},
	} {
		for want, queries := range map[bool][]string{true: tt.denied, false: tt.open} {
			for _, query := range queries {
				got := true
				for _, pattern := range QuerySpellings(tt.conditions) {
					got = got && Text{Regex: pattern}.rule()("/q?"+query)
				}
				if got != want {
					t.Errorf("%v, ?%s: matched %v, want %v", tt.conditions, query, got, want)
				}
			}
		}
	}
}
