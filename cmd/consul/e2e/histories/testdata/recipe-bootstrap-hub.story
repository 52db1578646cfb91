# A first server with -bootstrap returns without a join list. Once it has lost its disk, it exits with the remedy.
cluster: servers 3, clients 1, recipe bootstrap-hub
interrupt s1, then
start s1
stop s1, then
start s1
kill s1, then
start s1
interrupt s3, then
start s3
wipe s1
start s1
