# The server is killed before it has saved its client agents as gossip peers, and these keep probing each other.
cluster: servers 1, clients 2, secure, previous s1
upgrade s1, then
start s1, wait 2s
