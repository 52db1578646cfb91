package catalog

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestRegisterRejectsInvalidChecks(t *testing.T) {
	for args, want := range map[string]string{
		"-name=a -check-http=localhost:80":                "http or https URL",
		"-name=a -check-http=":                            "http or https URL",
		"-name=a -check-tcp=80":                           "a host and a port",
		"-name=a -check-tcp=localhost:99999":              "a host and a port",
		"-name=a -check-ttl=0s":                           "above 0",
		"-name=a -check-tcp=localhost:1 -check-timeout=0": "above 0",
		"-name=a -check-tcp=localhost:1 -check-ttl=1s":    "only one",
		"-name=a -check-tcp=a:1 -check-tcp=a:2":           "only one",
		"-name=a -check-ttl=1s -check-interval=1s":        "need -check-http or -check-tcp",
		"-check-ttl=1s web.hcl":                           "define the check in the file",
	} {
		exit, _, stderr, requests := clitest.Run(t, Commands, "services register "+args, nil)
		if exit != 1 || len(requests) > 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s exits with %d after %q: %s", args, exit, requests, stderr)
		}
	}
}
