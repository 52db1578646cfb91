# Identical servers and an ephemeral client agent: a clone is kept out, and no lost disk needs an operator.
cluster: servers 3, clients 1, secure, init, ephemeral
clone c1
rotate-gossip-key & wipe s1 c1, then
start s1 c1
