# A dead machine is rebuilt for the second cluster. Without a server, the other client agents contact its address.
cluster: servers 1, clients 4, neighbour, exact-dns
kill c1
rebuild c1
kill s1, wait 5s
