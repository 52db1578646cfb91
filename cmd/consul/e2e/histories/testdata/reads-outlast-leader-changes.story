# The leader changes are further apart than rpc_hold_timeout. The time in which a blocking read waits normally must not count.
cluster: servers 3, clients 1
transfer-to s2, wait 10s
transfer-to s1, wait 3s
stop s1
