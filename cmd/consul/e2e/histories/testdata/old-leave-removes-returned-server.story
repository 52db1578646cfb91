# Only c1 remembers that s1 once left. Its full sync must not remove s1, which the quorum needs by then.
cluster: servers 3, clients 1
leave s1, wait 3s
stop s2 s3, then
start s2 s3, wait 3s
pause c1, then
start s1
transfer-to s2
stop s3
heal, then
join c1 to s2, wait 5s
