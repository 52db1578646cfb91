package migration

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestNetworkAccess(t *testing.T) {
	const (
		open   = `"BindAddr":"0.0.0.0","ClientAddrs":["0.0.0.0"],"DataDir":"/consul/data","TLS":{"InternalRPC":{"VerifyIncoming":true}}`
		closed = `"BindAddr":"10.0.0.1","ClientAddrs":["127.0.0.1"],"TLS":{"InternalRPC":{"VerifyIncoming":true,"VerifyServerHostname":true}}`
	)
	for _, tt := range []struct{ own, config, want string }{
		{"", open, "cluster ports, verify_server_hostname"},
		{"0.9.0", open, "cluster ports, port 8400, verify_server_hostname, container user"},
		{"0.9.0", closed, ""},
		{"0.10.0-dev", open, ""},
		{"", `"HTTPAddrs":["tcp://127.0.0.1:8500"]`, "HTTP requests without a token, HTTP redirects to another host or port"},
	} {
		var self selfAnswer
		if err := json.Unmarshal([]byte(`{"DebugConfig":{`+tt.config+`},"Stats":{"build":{"own_version":"`+tt.own+`"}}}`), &self); err != nil {
			t.Fatal(err)
		}
		c := &cluster{}
		judgeNetworkAccess(c, self)
		var subjects []string
		for _, f := range c.findings {
			subjects = append(subjects, f.Subject)
		}
		if got := strings.Join(subjects, ", "); got != tt.want {
			t.Errorf("version %q with %s: got %q, want %q", tt.own, tt.config, got, tt.want)
		}
	}
}
