// Package wire defines the values that Consul's protocols carry: the catalog, the KV
// store, sessions and the rest, as they appear in raft log entries, in snapshots, in
// the RPC of port 8300 and in the JSON of the HTTP API.
//
// Field names are part of the protocol. A Go field is a msgpack key and, unless it has
// a json tag, a JSON key. So a field here is never renamed, and the order of the fields
// is the order that clients see. Names and order are those of Consul up to 1.16, as the
// public API documents them.
//
// Goroutines share these values without copies. A value that was sent, applied or
// published is therefore never changed again. To change one, make a copy first,
// including its maps and slices.
//
// Most files have the name of an RPC endpoint or of a part of the API, such as
// catalog.go and kv.go. The others are:
//
//	query.go       what every request and reply embeds
//	log.go         the types of raft log entries
//	codec.go       encoding and decoding of msgpack
//	plan*.go       cached type information, and the fast encoder and decoder that use it
//	msgpack*.go    the format table, the stream reader, and size checks for untrusted msgpack
//	check_maps.go  type checks before the library decodes untrusted msgpack
//	protobuf*.go   encoding and decoding of protobuf
//	json.go        the variants of JSON that clients send
//	validate.go    rules for values that apply everywhere
//
// The package decodes any message with the right types; actors/lib/request/endpoint checks what a
// request must contain.
package wire
