# The server that left first has a log but no ACL tables, and the restarted leader does not remember it.
cluster: servers 2, secure
interrupt s1, then
interrupt s2, then
start s1 s2
