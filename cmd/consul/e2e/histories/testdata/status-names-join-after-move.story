# All agents return at new addresses, and have no join list.
cluster: servers 3, clients 1, recipe by-hand
move s1 s2 s3 c1, then
start s1 s2 s3 c1
