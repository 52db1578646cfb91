# A client agent restarts, and gets the outdated catalog from a server without a quorum. Gossip no longer tells it of the dead machine.
cluster: servers 2, clients 3, exact-dns
kill s1 c1
stop c2, then
start c2
