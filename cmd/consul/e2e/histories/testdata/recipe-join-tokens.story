# The README's secure cluster survives each kind of restart, and the loss of the only server that its join tokens name.
cluster: servers 3, clients 1, secure, recipe join-tokens
interrupt s1, then
start s1
stop s1, then
start s1
kill s1, then
start s1
destroy s1
add s4
