# Without a join list, a client agent that was stopped and a server that was retired have no address to try.
cluster: servers 3, clients 1, recipe by-hand
stop c1, then
start c1
leave s1, then
start s1
