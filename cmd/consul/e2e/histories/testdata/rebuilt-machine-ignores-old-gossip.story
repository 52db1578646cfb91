# Gossip still reaches a failed member's address for 30 s. The agent that now runs there must not pass it on to the second cluster.
cluster: servers 3, clients 4, neighbour, exact-dns
kill c1 & stop c4
kill s2 s3, then
rebuild c1, then
start c4
