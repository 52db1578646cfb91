package handler

import (
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestNewPlanDeliversOnlyChanges(t *testing.T) {
	type events = []*api.UserEvent
	a, b := &api.UserEvent{ID: "00000000-0000-0000-0000-000000000001"}, &api.UserEvent{ID: "00000000-0000-0000-0000-000000000002"}
	for name, tt := range map[string]struct{ before, after, want any }{
		"same value":    {&api.KVPair{Key: "k"}, &api.KVPair{Key: "k"}, "no run"},
		"still missing": {nil, nil, "no run"},
		"deleted":       {&api.KVPair{Key: "k"}, nil, nil},
		"now visible":   {api.KVPairs{}, api.KVPairs{{Key: "k"}}, api.KVPairs{{Key: "k"}}},
		"old events":    {events{a}, events{b, a}, "no run"},
		"new event":     {events{a}, events{a, b}, events{b}},
		"expired event": {events{a}, events{b}, events{b}},
	} {
		var got any
		f := &resultFilter{handler: func(_ uint64, result any) { got = result }}
		for _, step := range [][2]any{{tt.before, tt.before}, {tt.after, tt.want}} {
			got = "no run"
			f.resume()
			f.deliver(1, step[0])
			if !reflect.DeepEqual(got, step[1]) {
				t.Errorf("%s: the handler received %v, want %v", name, got, step[1])
			}
		}
	}
}
