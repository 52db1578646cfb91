# A server outlasts the outage, and lists the dead machine as failed. The second cluster's agent there responds to the leader's pings.
cluster: servers 3, clients 3, neighbour, exact-dns
stop s1 s2, then
kill c1
rebuild c1
