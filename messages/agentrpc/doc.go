// Package agentrpc defines the RPC protocol of port 8400, with which the command line
// talks to an agent. It is that of Consul 0.1 to 0.7, byte for byte, with a few commands
// of our own.
//
//	cmd/consul/rpcclient ──header, body──▶ actors/rpc
//	                     ◀─header, body──
//
// A connection is a stream of msgpack values in both directions. A request is a
// RequestHeader, followed by a body if the command has one. An answer is a
// ResponseHeader with the same Seq, followed by a body if the command has one. The
// first request is a handshake.
//
// The command monitor has many answers: for each log line, the server sends a header
// with the Seq of the request and a LogRecord, between the answers to other commands.
//
// After an unknown command, or a command before the handshake, the server closes the
// connection, since it does not know where such a request ends.
//
// # Compatibility
//
// Field names are part of the protocol and are never renamed. Programs of Consul 0.1 to
// 0.7 ignore unknown fields. So a body may get new fields, but an answer without a body
// must not get one. Additions of ours are marked as such below; old servers answer our
// commands with UnsupportedCommand.
package agentrpc
