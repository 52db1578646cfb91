# The configuration of this agent. `consul validate /etc/consul.d` checks it,
# `systemctl reload consul` applies what can change without a restart.

data_dir = "/opt/consul"

# A secure cluster: server.token or client.token from `consul credentials init`,
# or the output of `consul join-token create`. Such an agent needs no encrypt.
#join_token_file = "/etc/consul.d/join.token"

# The servers to join: addresses or names.
#retry_join = ["10.1.10.38"]

# Three or five machines are servers. All others are clients, without these lines.
#server = true
#bootstrap_expect = 3

# The address that other agents reach this one at, if it has several.
#bind_addr = "{{ GetInterfaceIP \"eth0\" }}"

# The gossip key of the cluster: `consul keygen` makes it once.
#encrypt = ""

# The web interface, at http://localhost:8500/ui/
#ui_config { enabled = true }
