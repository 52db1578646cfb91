# The hardening guide's unattended cluster survives each kind of restart, and a replacement under a new name.
cluster: servers 3, clients 1, secure, init
interrupt s1, then
start s1
stop s1, then
start s1
kill s1, then
start s1
destroy s1
add s4
