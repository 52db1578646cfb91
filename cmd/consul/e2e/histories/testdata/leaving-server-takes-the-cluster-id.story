# Only the bootstrap server has the cluster ID. It leaves, and returns after the others have been upgraded.
cluster: servers 3, secure, previous s2 s3
leave s1
upgrade s2, then
start s2
upgrade s3, then
start s3, wait 2s
start s1
