# The surviving server has restarted without a quorum, and its tokens are only in its log.
cluster: servers 2, secure
wipe s1, then
kill s2, then
start s2
