// Package frame implements the framing of port 8300: the first byte of a connection, the
// encoding of requests and responses, and the multiplexing of streams on one connection.
//
//	serverrpc, serverrpc/client ──▶ frame
//
// The protocol is Consul's. A connection begins with one byte, its Kind. After it, an RPC
// connection carries calls, and so does each stream of a multiplexed connection. A call is a
// RequestHeader and its arguments, both in msgpack. It is answered by a ResponseHeader and the reply; the
// reply is an empty map if Response.Error is set.
//
// This is the framing of net/rpc with the codec of github.com/hashicorp/net-rpc-msgpackrpc.
// Unlike that codec, a Reader allocates memory only for data that has arrived or that it has reserved, not for the
// length that the sender announces.
//
// The package opens no connections.
package frame
