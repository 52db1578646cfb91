# Pauses that exceed the initial election timeout must not cost an application its lock.
cluster: servers 3, clients 1, secure, init, pauses
transfer-to s2, wait 15s
