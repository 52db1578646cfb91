# A cluster with one join address survives each kind of restart, a lost disk, and the loss of the server that all agents join.
cluster: servers 3, clients 1, recipe expect-hub
interrupt s1, then
start s1
stop s1, then
start s1
kill s1, then
start s1
interrupt s3, then
start s3
wipe s1, then
start s1
interrupt s1
wipe s1, then
start s1
destroy s1
