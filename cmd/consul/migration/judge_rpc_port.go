package migration

// judgeRPCPort reports the port that this program opens and Consul 1.x does not, and the output that comes with it.
func judgeRPCPort(c *cluster) {
	c.add(Differs, "port 8400", "each agent also serves the command line RPC of Consul 0.x there, in plain text and with the permissions of its default token; "+
		"it opens only on loopback and if plain HTTP is served, and follows block_endpoints and allow_write_http_from",
		"to close it, set ports { rpc = -1 }")
	c.add(Differs, "output of `consul members`", "without an address or a token, the command uses port 8400 and prints the lines of Consul 0.x, not the table, "+
		"so scripts such as `consul members | grep server` silently find nothing",
		"to get the table, run `export CONSUL_HTTP_ADDR=127.0.0.1:8500` before such scripts, or configure ports { rpc = -1 }")
}
