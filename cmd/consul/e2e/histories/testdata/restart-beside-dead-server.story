# With one server dead, a follower that leaves on a signal keeps its vote, so its restart restores the quorum.
cluster: servers 3, leave-on-terminate
kill s3
interrupt s2, wait 3s, then
start s2
stop s2, wait 3s, then
start s2
