# An operator's join is rejected, so the client agent cannot move to the second cluster during a later outage.
cluster: servers 3, clients 1, neighbour
merge c1
stop s1 s2 s3, wait 15s
start s1 s2 s3
