package endpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSearch(t *testing.T) {
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error {
		for _, key := range []string{"a/cobweb", "a/web/port", "web"} {
			tx.KVSSet(&wire.DirEntry{Key: key, Value: []byte("hidden")})
		}
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "12345678-0000-0000-0000-000000000000", SecretID: idSess, Name: "CI of Web"}}})
	})
	for _, tt := range []struct {
		text   string
		rights acl.Rights
		want   string
	}{
		{"WEB", nil, "service 1: web; instance 2: w1(web) w2(web); key 4: web a/web/; token 1: CI of Web; "},
		{"v2", nil, "service 1: web(v2); instance 1: w2(v2); "},
		{"rack=r1", nil, "node 1: n1(rack=r1); "},
		{"10.0.0.2:81", nil, "instance 1: w2(10.0.0.2:81); "},
		{"web n2", nil, "instance 1: w2(web); "},
		{"123456", nil, "token 1: CI of Web(12345678-0000-0000-0000-000000000000); "},
		{"123", nil, ""},
		{"hidden", nil, ""},
		{idSess, nil, ""},
		{" ", nil, ""},
		{"web", keyReader{}, "key 3: a/web/ a/cobweb; "},
		{"web", allowOnly{"web": true, "n2": true}, "service 1: web; instance 1: w2(web); "},
		{"n", acl.Nothing, ""},
	} {
		var reply wire.SearchResult
		errorIs(t, search(&Env{View: s.View(), Rights: orEverything(tt.rights)}, &wire.SearchRequest{Text: tt.text, Limit: 2}, &reply), "")
		got := ""
		for _, g := range reply.Groups {
			got += fmt.Sprintf("%s %d:", g.Kind, g.Count)
			for _, m := range g.Matches {
				got += " " + m.Name + strings.TrimPrefix("("+m.Detail+")", "()")
			}
			got += "; "
		}
		equal(t, tt.text, got, tt.want)
	}
	errorIs(t, search(&Env{View: s.View()}, &wire.SearchRequest{Text: strings.Repeat("x", 257)}, new(wire.SearchResult)), "the search text is limited to 256 bytes")
}
