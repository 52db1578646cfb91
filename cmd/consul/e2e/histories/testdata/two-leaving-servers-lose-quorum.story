# The leader and a follower leave together, and the third server must keep a quorum. It is a race, so it is repeated.
cluster: servers 3
leave s1 s2
start s1 s2
leave s1 s3
start s1 s3
leave s2 s3
start s2 s3
interrupt s1 s2
start s1 s2
interrupt s1 s3
