package mesh

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestPeerSourcesInCommands(t *testing.T) {
	const (
		literal = `{"ID": "1", "SourceName": "peer:east/web", "DestinationName": "db", "Action": "deny"}`
		peered  = `{"SourceName": "web", "SourcePeer": "east", "DestinationName": "db", "Action": "deny"}`
	)
	for _, tt := range []struct{ line, stored, want string }{
		{"list", literal, "has no effect"},
		{"get peer:east/web db", literal, "has no effect"},
		{"create peer:east/web db", literal, "Created: "},
		{"create -replace peer:east/web db", literal, "Created: "},
		{"create peer:east/web db", peered, "peer:east/web => db (deny) already exists"},
	} {
		_, out, errs, _ := clitest.Run(t, Commands, "intention "+tt.line, map[string]string{
			"GET /v1/connect/intentions": "[" + tt.stored + "]", "GET /v1/connect/intentions/exact": tt.stored, "PUT /v1/connect/intentions/exact": "true",
		})
		if !strings.Contains(out+errs, tt.want) {
			t.Errorf("%s: %q is missing from\n%s%s", tt.line, tt.want, out, errs)
		}
	}
}
