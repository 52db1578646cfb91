package agent

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/config"
)

func TestSecondAgentAdvice(t *testing.T) {
	for _, tt := range []struct{ flags, taken, want string }{
		{"", "8301", "consul -data-dir d -node localhost-2 -serf-lan-port 8311"},
		{"", "8301 8311", "consul -data-dir d -node localhost-3 -serf-lan-port 8321"},
		{"-node b --dns-port=8700", "8700", "consul -data-dir d -node b-2 -dns-port 8710"},
		{"-node b -dns-port 8311", "8301", "consul -data-dir d -dns-port 8311 -node b-3 -serf-lan-port 8321"},
		{"-node b -retry-join a -retry-join c:1", "8301", "consul -data-dir d -retry-join a:8301 -retry-join c:1 -node b-2 -serf-lan-port 8311"},
		{"-node b -encrypt AAAAAAAAAAAAAAAAAAAAAA==", "8301", "-node b-2 -serf-lan-port 8311"},
		{"-secure", "8301", "consul -data-dir d -secure -serf-lan-port 8311"},
		{"-node b -hcl ports{dns=8700}", "8700", "-node b-2 -hcl 'ports { dns = 8710 }'"},
	} {
		args := strings.Fields("consul -data-dir d " + tt.flags)
		set := flag.NewFlagSet("agent", flag.ContinueOnError)
		flags := config.Flags(set)
		if err := set.Parse(args[1:]); err != nil {
			t.Fatal(err)
		}
		rt, _, err := config.Load(config.Args{Flags: flags, Host: config.AnyHost()})
		if err != nil {
			t.Fatal(err)
		}
		isFree := func(addr string) bool { return !strings.Contains(tt.taken, addr[strings.LastIndex(addr, ":")+1:]) }
		if got := (secondAgent{rt: rt, isFree: isFree}).advice(args); !strings.HasSuffix(got, ":\n      "+tt.want) {
			t.Errorf("%s: got %s\nwant %s", tt.flags, got, tt.want)
		}
	}
}

func TestNoSecondAgentForOtherErrors(t *testing.T) {
	if got := suggestSecondAgent(os.ErrPermission, nil); got.Error() != os.ErrPermission.Error() {
		t.Errorf("got %v", got)
	}
}
