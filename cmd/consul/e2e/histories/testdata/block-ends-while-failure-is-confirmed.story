# A block can end while the leader confirms the client agent's failure. Only a lock taken after the agent's return must last.
cluster: servers 1, clients 1
block-gossip s1 from c1
heal
heal, wait 1s
block-gossip c1 from s1
heal
heal, wait 1s
