# Gossip still lists a renamed agent's former name as left. An agent that reaches no other one keeps that node's instance.
cluster: servers 1, clients 3, exact-dns
stop c1, then
rename c1, then
start c1
kill s1
partition c3 from s1 c1 c2
heal
