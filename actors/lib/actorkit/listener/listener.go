// Package listener has what the four listeners of an agent have in common.
//
//	dns, http, rpc, serverrpc ──▶ bind (unix.go), explain why an address cannot be
//	                              bound (cause.go), try again (retry.go)
//	                          ──▶ accept connections (accept.go)
//	                          ──▶ count the requests in flight, drain (drain.go)
//
// It is no actor. Each listener keeps its own sockets and its own flow of messages.
package listener
