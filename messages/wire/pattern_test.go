package wire_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestValidatePatterns(t *testing.T) {
	for _, tt := range []struct {
		name  string
		texts []string
		want  string
	}{
		{name: "none"},
		{name: "usual", texts: []string{`^web-[0-9]{1,3}\.(eu|us)$`, "", `^(.+)-db$`}},
		{name: "host_name", texts: []string{`^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.){1,8}$`}},
		{name: "invalid", texts: []string{"("}},
		{name: "many_names", texts: []string{strings.Repeat("web|", wire.MaxPatterns/8)}},
		{name: "too_long", texts: []string{strings.Repeat("x", wire.MaxPatterns+1)}, want: "a regular expression has 8193 bytes, the limit is 8192"},
		{name: "repeated", texts: []string{strings.Repeat("x{1000}", 9)}, want: "the regular expressions have 9000 instructions"},
		{name: "repeated_without_end", texts: []string{strings.Repeat("x{999,}", 9)}, want: "the regular expressions have 17982 instructions"},
		{name: "together", texts: []string{"(a?){1000}", "x{500,1000}", "(a?){1000}", "(a?){1000}"}, want: "the regular expressions have"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := wire.ValidatePatterns(tt.texts...)
			if (err != nil) != (tt.want != "") || err != nil && !strings.HasPrefix(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
			if err != nil {
				return
			}
			if bytes := actortest.Allocated(func() {
				for _, text := range tt.texts {
					_, _ = regexp.Compile(text) // an invalid one is compiled by the callers, too
				}
			}); bytes > 1000*wire.MaxPatterns {
				t.Errorf("it takes %d bytes to compile them", bytes)
			}
		})
	}
}
