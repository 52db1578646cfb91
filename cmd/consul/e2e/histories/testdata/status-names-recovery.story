# A single server dies after its replacement has become a voter.
cluster: servers 1, clients 1, recipe single
add s2
destroy s1
