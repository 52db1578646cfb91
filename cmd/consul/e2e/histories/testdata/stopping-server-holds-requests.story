# The followers stop just after their leader is lost. The requests that they hold must go to another server, and not fail.
cluster: servers 3, clients 2, recipe by-hand
wipe s1
start s1
join c1 to s3, wait 2s
transfer-to s1, wait 8s
stop s1 s2 s3, then
start s1 s2 s3
wipe s2, then
stop s1 s3, then
start s1 s3
