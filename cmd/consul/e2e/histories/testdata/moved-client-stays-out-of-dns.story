# A machine gets a new address while there is no leader. The catalog has only the old one, where nothing responds.
cluster: servers 1, clients 4, exact-dns
kill s1 c1
move c1, then
start c1
