# All servers return with their data at new addresses (hashicorp/consul#1580).
cluster: servers 3, clients 1
kill c1
move s1 s2 s3, then
start s1 s2 s3
