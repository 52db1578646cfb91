# A replacement under a new name has only the lost server in its join list.
cluster: servers 3, clients 1, recipe expect-hub
destroy s1
add s4
