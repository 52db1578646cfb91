# A single server survives each kind of restart, and hands over to its replacement.
cluster: servers 1, clients 1, recipe single
interrupt s1, then
start s1
stop s1, then
start s1
kill s1, then
start s1
add s2
stop s1
destroy s1
