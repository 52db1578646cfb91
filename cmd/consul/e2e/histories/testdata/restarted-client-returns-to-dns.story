# Client agents leave and start again while no server runs, one of them under a new name. Their services are healthy again.
cluster: servers 1, clients 4, exact-dns
kill s1, then
stop c1 c2
rename c2, then
start c1 c2
