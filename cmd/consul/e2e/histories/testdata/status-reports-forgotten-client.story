# Gossip forgets a failed client agent when all servers restart.
cluster: servers 1, clients 1
kill c1
stop s1, then
start s1
