# Two followers gossip only with each other. The leader still gossips with the client agents, so their services and locks must stay.
cluster: servers 3, clients 2
block-gossip s2 s3 from s1 c1 c2, wait 20s
