// Package agentca creates the certificate authority of a cluster, and the certificates
// with which agents authenticate each other. `consul tls` uses it.
//
//	cmd ──New, Read, Issue──▶ files of an operator
//	certs ──ServerName──▶ the name that the certificate of a server must have
//
// It is not an actor, has no state, and accesses no files. The authority of the service
// mesh is another one, which issues certificates to services: actors/lib/pki/connectca.
//
// The names in a certificate decide what its owner may do. An agent with a certificate
// for server.<datacenter>.<domain> may act as a server in that datacenter, and
// `verify_server_hostname` requires that name. The key of a server's certificate must
// therefore be protected as well as the key of the authority.
package agentca
