# The name in retry_join has moved to a new cluster. Servers that search for a missing server must not join it.
cluster: servers 3, clients 1, neighbour
repoint s1 s2 s3
stop s1, wait 15s
