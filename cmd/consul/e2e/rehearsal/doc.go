// Package rehearsal tests `consul operator migrate rehearse` against this build, HashiCorp Consul, and a proxy that imitates a newer
// Consul. It has only tests; `make mixed` runs the tests that need Consul.
package rehearsal
