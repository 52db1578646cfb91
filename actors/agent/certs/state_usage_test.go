package certs

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
)

func TestMissingKeyUsage(t *testing.T) {
	ca := catest.New(t, "ours")
	serverOnly, clientOnly := ca.WithUsages(ca.Server(), x509.ExtKeyUsageServerAuth), ca.WithUsages(ca.Server(), x509.ExtKeyUsageClientAuth)
	const all, cluster = "incoming outgoing hostname", "server peers"
	for _, tt := range []struct {
		cert                catest.Files
		verify, agent, want string
	}{
		{ca.Server(), all, cluster + " gateways", ""},
		{ca.WithUsages(ca.Server()), all, cluster, ""},
		{ca.WithUsages(ca.Server(), x509.ExtKeyUsageAny), all, cluster, ""},
		{serverOnly, "outgoing hostname", cluster, ""},
		{serverOnly, all, cluster, "error: clientAuth"},
		{serverOnly, "incoming", cluster, "error: clientAuth"},
		{serverOnly, all, "server", "warning: clientAuth"},
		{serverOnly, "outgoing hostname", cluster + " gateways", "warning: clientAuth"},
		{serverOnly, all, "client", "warning: clientAuth"},
		{serverOnly, all, "client auto_encrypt", ""},
		{serverOnly, "outgoing", "client", ""},
		{clientOnly, "outgoing", cluster, "error: serverAuth"},
		{clientOnly, "hostname", "server", "warning: serverAuth"},
		{clientOnly, "", cluster, ""},
		{clientOnly, all, "client", ""},
	} {
		has := func(word string) bool { return strings.Contains(tt.verify+" "+tt.agent, word) }
		config := messages.TLSConfig{AutoEncrypt: messages.AutoEncrypt{Request: has("auto_encrypt")}, RPC: messages.TLSSection{
			CAFile: ca.File, CertFile: tt.cert.Cert, KeyFile: tt.cert.Key,
			VerifyIncoming: has("incoming"), VerifyOutgoing: has("outgoing"), VerifyServerHostname: has("hostname"),
		}}
		warnings, err := Check(config, has("server"), Peers{Expected: has("peers"), ThroughGateways: has("gateways")}, "dc1", "consul.")
		kind, usage, _ := strings.Cut(tt.want, ": ")
		named := strings.Contains(fmt.Sprint(warnings, err), tt.cert.Cert+" or its CA lacks the extended key usage "+usage)
		if (err != nil) != (kind == "error") || (len(warnings) > 0) != (kind == "warning") || named != (tt.want != "") {
			t.Errorf("%s, verifying %q: warnings %q and error %v, want %q", tt.agent, tt.verify, warnings, err, tt.want)
		}
	}
}
