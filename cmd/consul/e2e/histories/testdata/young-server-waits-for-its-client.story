# The server is killed before it has saved the client agent as a gossip peer.
cluster: servers 1, clients 1, secure
kill s1
start s1
join c1 to s1
