# s3 misses writes. The empty s2 must not elect it while s1, which has them, is away.
cluster: servers 3
kill s3
kill s1 & wipe s2, then
start s2 s3, wait 5s
start s1
