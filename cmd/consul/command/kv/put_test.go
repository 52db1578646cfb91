package kv

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestPutIgnoresNoFlag(t *testing.T) {
	for _, tt := range []struct{ args, request, stderr string }{
		{"-cas -acquire -session=s k v", "", "only one of"},
		{"-cas -release -session=s k v", "", "only one of"},
		{"-acquire -release -session=s k v", "", "only one of"},
		{"-modify-index=7 k v", "", "needs -cas"},
		{"-modify-index=0 k v", "", "needs -cas"},
		{"-cas=false -modify-index=0 -session= -token= -datacenter= k v", "PUT /v1/kv/k v", ""},
		{"k -token=x", "", "-token follows KEY"},
		{"k -h", "", "put -- before KEY"},
		{"-- k -h", "PUT /v1/kv/k -h", ""},
		{"k -v", "PUT /v1/kv/k -v", ""},
		{"-session=s k v", "", "-session needs"},
		{"-cas -modify-index=7 k v", "PUT /v1/kv/k?cas=7 v", ""},
		{"-cas=false -acquire -session=s k v", "PUT /v1/kv/k?acquire=s v", ""},
		{"-release -session=s k v", "PUT /v1/kv/k?release=s v", ""},
	} {
		status, _, stderr, requests := clitest.Run(t, Commands, "kv put "+tt.args, map[string]string{"PUT /v1/kv/k": "true"})
		if (status == 0) != (tt.request != "") || strings.Join(requests, "\n") != tt.request ||
			!strings.Contains(stderr, tt.stderr) || tt.stderr == "" && stderr != "" {
			t.Errorf("%s exits with %d after %q: %s", tt.args, status, requests, stderr)
		}
	}
}
