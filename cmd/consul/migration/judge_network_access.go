package migration

import (
	"net/netip"
	"slices"
	"strings"
)

// judgeNetworkAccess reports the access that the queried agent allows by default, and that this program does not.
func judgeNetworkAccess(c *cluster, self selfAnswer) {
	own, shown := self.Stats["build"]["own_version"], self.DebugConfig
	if !hasOldDefaults(own) {
		return
	}
	if bind := shown["BindAddr"]; bind == "0.0.0.0" || bind == "::" {
		c.add(Differs, "cluster ports", "without bind_addr, they open only on the advertised, private and loopback addresses that the host has at the start, "+
			"unless the agent has a gossip key and, on a server, verify_incoming", `if agents join through another address, set bind_addr = "0.0.0.0"`)
	}
	if clients, _ := shown["ClientAddrs"].([]any); own != "" && slices.ContainsFunc(clients, isBeyondLoopback) {
		c.add(Differs, "port 8400", "it listens only on loopback, unless ports.rpc or addresses.rpc is set", "on other machines, use -http-addr instead of -rpc-addr")
	}
	if hasItems(shown["HTTPAddrs"]) || hasItems(shown["HTTPSAddrs"]) {
		c.add(Differs, "HTTP requests without a token", "rejected if another site's page sends a write, or if they reach loopback under a public DNS name with the listener's port",
			"allow your own pages with Access-Control-Allow-Origin in http_config.response_headers, and add such names to the agent's hosts file")
		c.add(Differs, "HTTP redirects to another host or port", "checks and watch handlers do not send their headers and bodies there, and commands fail",
			"configure the final URL wherever it needs them")
	}
	tls, _ := shown["TLS"].(map[string]any)
	rpc, _ := tls["InternalRPC"].(map[string]any)
	if rpc["VerifyOutgoing"] == true && rpc["VerifyServerHostname"] != true {
		c.add(Differs, "client certificates on servers", "without verify_server_hostname, a client agent rejects a server whose certificate is "+
			"named client.* or cli.*, unless it has the same one", "give such servers server certificates, or set verify_server_hostname = false on the client agents")
	}
	if rpc["VerifyIncoming"] == true && rpc["VerifyServerHostname"] != true {
		c.add(Differs, "verify_server_hostname", "if it is not set, a server whose certificate has the name server.<datacenter>.<domain> requires that name "+
			"from its peers, and so do its auto_encrypt and auto_config clients", "if only some servers have that name, first replace the other servers' certificates")
	}
	if own != "" && shown["DataDir"] == "/consul/data" {
		c.add(Differs, "container user", "the image runs the agent as user 100 if that user can read the configuration", "if checks or handlers need root, set CONSUL_UID=0")
	}
}

func hasItems(shown any) bool {
	list, _ := shown.([]any)
	return len(list) > 0
}

func isBeyondLoopback(shown any) bool {
	text, _ := shown.(string)
	addr, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return err == nil && !addr.IsLoopback()
}
