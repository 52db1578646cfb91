# Only c1 remembers that c2 has left. It tells the restarted servers after c2 has returned and taken its lock.
cluster: servers 3, clients 2, neighbour
leave s1
leave s2 s3, then
leave c2, then
