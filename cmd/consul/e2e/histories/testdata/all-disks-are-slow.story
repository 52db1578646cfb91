# An election takes several syncs in a row, which together exceed the initial election timeout.
cluster: servers 3, clients 1, secure, init, slow-disks
kill s1
start s1
