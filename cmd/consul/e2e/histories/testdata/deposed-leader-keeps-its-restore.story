# A leader restores a snapshot that reaches no follower. Later, the others need it for their quorum.
cluster: servers 3, clients 1
restore-snapshot & block-rpc s1 from s2 s3, wait 12s
heal, then
partition s2 from s1 s3 c1, wait 12s
