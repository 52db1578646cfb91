# The leader has restarted since s3 failed, so its gossip ignores the leave. s3 must still lose its vote.
cluster: servers 3
wipe s3, wait 10s
kill s2, then
start s2
transfer-to s2
force-leave s3
