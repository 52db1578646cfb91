# The first server has left the peer set, so no leader makes it exit when it returns empty. The status must name the repair.
cluster: servers 3, clients 1, recipe bootstrap-hub
interrupt s1
wipe s1, then
start s1
