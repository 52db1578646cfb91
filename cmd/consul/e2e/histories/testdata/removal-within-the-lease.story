# The leader has lost its quorum, but still has its lease. A removal that it cannot commit must not make it depend on the other dead server.
cluster: servers 3
kill s2 s3, then
remove-peer s3, then
start s3
