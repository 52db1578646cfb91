# Five identical servers survive each kind of restart, and the loss of two.
cluster: servers 5, clients 1
interrupt s1 & stop s2, then
start s1 s2
kill s1, then
start s1
destroy s1 s3
