package configentry

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestListHidesPrivateKeys(t *testing.T) {
	status, stdout, stderr, _ := clitest.Run(t, Commands, "config list -kind=inline-certificate -format=json", map[string]string{
		"GET /v1/config/inline-certificate": `[{"Kind":"inline-certificate","Name":"shop","Certificate":"public","PrivateKey":"secret"}]`,
	})
	if status != 0 || strings.Contains(stdout, "secret") || !strings.Contains(stdout, `"PrivateKey": "<hidden>"`) || !strings.Contains(stdout, `"Certificate": "public"`) {
		t.Errorf("exit status %d, stdout %s, stderr %q", status, stdout, stderr)
	}
}
