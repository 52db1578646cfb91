package router

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

func testProber() *prober {
	p := newProber(newState("dc1"), true, func(messages.Server) bool { return false }, usedInterval)
	p.update(pool("a.dc1", "b.dc1", "c.dc1"), nil, func(n int) int { return n - 1 })
	return p
}

// TestRounds applies rounds to the servers a, b and c. A lower-case letter is a server that passes, and a capital one fails.
func TestRounds(t *testing.T) {
	for _, tt := range []struct {
		name, rounds string
		want         string // the order, with impaired servers in capitals
		next         string // the servers of the round that follows the last one
	}{
		{name: "all_pass", rounds: "abc", want: "abc"},
		{name: "first_fails", rounds: "Abc", want: "bcA"},
		{name: "all_fail", rounds: "ABC", want: "abc"},
		{name: "no_comparison_yet", rounds: "A", want: "abc", next: "bc"},
		{name: "old_pass_is_no_comparison", rounds: "abc A", want: "abc", next: "bc"},
		{name: "stays_impaired_until_probed", rounds: "Abc b", want: "bcA"},
		{name: "recovers", rounds: "Abc ba", want: "bca"},
		{name: "fault_spreads_to_all", rounds: "Abc ABC", want: "bca"},
		{name: "only_the_impaired_one_passes", rounds: "Abc aB", want: "caB"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := testProber()
			servers, next := p.order["dc1"], round{}
			for results := range strings.FieldsSeq(tt.rounds) {
				r := round{datacenter: "dc1", complete: len(results) == len(servers)}
				for _, c := range results {
					if c >= 'a' {
						r.rows = append(r.rows, row{server: servers[c-'a']})
					} else {
						r.rows = append(r.rows, row{server: servers[c-'A'], err: errRefused})
					}
				}
				p.apply(r)
				next = p.finish(r, time.Now())
			}
			got := ""
			for _, s := range p.order["dc1"] {
				if p.impaired[s.Addr] {
					s.Name = strings.ToUpper(s.Name)
				}
				got += s.Name
			}
			var following []string
			for _, r := range next.rows {
				following = append(following, r.server.Name)
			}
			if got != tt.want || !slices.Equal(following, strings.Split(tt.next, "")) {
				t.Errorf("order %s, then a round of %v; want %s and %s", got, following, tt.want, tt.next)
			}
		})
	}
}
