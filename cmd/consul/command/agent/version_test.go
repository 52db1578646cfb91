package agent

import (
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/version"
)

func TestVersionText(t *testing.T) {
	const protocol = "Protocol 2 spoken by default, understands 2 to 3" +
		" (agent will automatically use protocol >2 when speaking to compatible agents)"
	tests := []struct {
		name  string
		build version.Build
		want  string
	}{
		{
			"from_a_repository", version.Build{Version: "0.2.0", Revision: "0123abcd", Date: "2026-03-04T05:06:07Z"},
			"Consul v2.0.4\nRevision 0123abcd\nBuild Date 2026-03-04T05:06:07Z\n" + protocol + "\nactor-consul 0.2.0 (0123abcd)",
		},
		{
			"from_nowhere", version.Build{Version: "0.2.0-dev", Date: "1970-01-01T00:00:01Z"},
			"Consul v2.0.4\nBuild Date 1970-01-01T00:00:01Z\n" + protocol + "\nactor-consul 0.2.0-dev",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := versionText(tt.build); got != tt.want {
				t.Errorf("versionText() =\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
}

func TestVersionJSON(t *testing.T) {
	got := cli.ToJSON(versionJSON(version.Build{Version: "0.2.0", Revision: "0123abcd", Date: "2026-03-04T05:06:07Z"}))
	want := `{
   "Version": "2.0.4",
   "Revision": "0123abcd",
   "Prerelease": "",
   "BuildDate": "2026-03-04T05:06:07Z",
   "RPC": {
      "Default": 2,
      "Min": 2,
      "Max": 3
   },
   "Program": "actor-consul 0.2.0"
}`
	if got != want {
		t.Errorf("versionJSON() =\n%s\nwant\n%s", got, want)
	}
}
