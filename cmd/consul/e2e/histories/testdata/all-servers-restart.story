# A rolling restart (hashicorp/consul#8118), a power failure, and a restart after every server has left.
cluster: servers 3, clients 1
kill s1, then
start s1
kill s2, then
start s2
kill s3, then
start s3
kill s1 s2 s3, then
start s1 s2 s3
interrupt s1
interrupt s2
interrupt s3, then
start s1 s2 s3
