package agent

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// nextSteps tells the operator of a new secure cluster how to use and extend it.
func nextSteps(rt *config.Runtime) string {
	dir, err := filepath.Abs(rt.DataDir)
	if err != nil {
		dir = rt.DataDir
	}
	ca := statusrpc.ShellWord(filepath.Join(dir, enroll.CAFile))
	export := "export CONSUL_HTTP_TOKEN_FILE=" + statusrpc.ShellWord(filepath.Join(dir, managementTokenFile))
	plain, tls := urls("http", rt.HTTPListeners, "127.0.0.1"), urls("https", rt.HTTPSListeners, rt.AdvertiseAddr)
	switch {
	case slices.Contains(plain, "http://127.0.0.1:8500"):
	case len(rt.HTTPListeners) > 0:
		export += " CONSUL_HTTP_ADDR=" + statusrpc.ShellWord(slices.Concat(plain, addresses(rt.HTTPListeners))[0])
	case len(tls) > 0:
		if export += " CONSUL_HTTP_ADDR=" + statusrpc.ShellWord(tls[0]); rt.TLS.HTTPS.CertFile == "" {
			export += " CONSUL_CACERT=" + ca
		}
	}
	text := "==> Created a secure cluster. To use the CLI on this machine:\n\n      " + export + "\n\n"
	if rt.UI.Path != "" && len(plain)+len(tls) > 0 {
		text += "    Log in to the web interface with the token in that file:\n\n"
		if len(plain) > 0 {
			text += fmt.Sprintf("      %s%s\n", plain[0], rt.UI.Path)
		}
		if len(tls) > 0 {
			if text += "      " + tls[len(tls)-1] + rt.UI.Path; rt.TLS.HTTPS.CertFile == "" {
				text += " (CA: " + ca + ")"
			}
			text += "\n"
		}
		text += "\n"
	}
	return text + `    To add an agent, create a token and pass it with -join-token-file:

      (umask 077 && consul join-token create -server >server.token)
      (umask 077 && consul join-token create >client.token)
`
}

// urls returns the URLs of the TCP listeners. anyHost is used for a listener on all addresses.
func urls(scheme string, listeners []messages.Listener, anyHost string) (all []string) {
	for _, l := range listeners {
		if host, port, err := net.SplitHostPort(l.Address); err == nil && l.Network == "tcp" {
			if net.ParseIP(host).IsUnspecified() {
				host = anyHost
			}
			all = append(all, scheme+"://"+net.JoinHostPort(host, port))
		}
	}
	return all
}
