# A server that has left remembers no members. As the leader, it must still give the client agents time to return.
cluster: servers 1, clients 1
leave s1, wait 2s, then
start s1, wait 5s
