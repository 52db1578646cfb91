// Package messages defines what the actors of this agent say to each other. What
// travels outside the process is defined in the packages below it:
//
//	messages/wire           port 8300, the raft log, the HTTP API
//	messages/agentrpc       port 8400, the RPC of the command line
//	messages/trafficrpc     port 8300, the traffic figures that agents report to the leader
//	messages/toprpc         port 8300, the figures of `consul operator top`
//	messages/statusrpc      port 8300, the conditions behind `consul status`
//	messages/credentialrpc  port 8300, joining a secure cluster and renewing its credentials
//	messages/telemetry      the traffic figures of proxies
//	messages/portclaim      the claims of services to ports and sockets
//	messages/archive        snapshot files
//	messages/kvexport       the files of `consul kv export`
//
// The formats share three kinds of value:
//
//	messages/identity       the names of services, in the catalog and in certificates
//	messages/keyname        the keys of settings, which ignore case and underscores
//	messages/secret         credentials that logs, errors and dumps do not show
//
// Two utilities are here because every layer may need them:
//
//	messages/ordered        sorted maps that published snapshots share
//	messages/lazyregexp     regular expressions that are compiled on first use
//
// This directory imports neither the actor framework nor any other package of this module.
//
// # Files
//
// A file with the name of an actor holds the messages that this actor receives:
// raft.go those for actors/raft. Two sorts of messages are in the file of their
// sender instead: events for several actors, and the steps that leave.go asks of
// the actors while the agent leaves. The other files are:
//
//	protocols.go  each actor's protocol and marker
//	lifecycle.go  between the supervisor and every actor: start, failure, reload
//	asked.go      the answer to a request
//	published.go  a value that its owner replaces and every goroutine may read
//	errors.go     why an actor refuses a request
//	printing.go   how settings with secrets are printed
//
// # Shape of a message
//
// A message is a plain struct, sent as a pointer. The sender must not change the value
// after it is sent, since the receiver may keep it. The name of a request is a verb
// (JoinPool), that of an answer or event a past participle (KeyringChanged,
// MembersChanged). A message embeds the marker of each actor that handles it, such as
// ToRaft, and sending it to any other actor does not compile. Its comment has two lines,
// which a test requires:
//
//	From:  the packages that send it
//	Reply: the value that answers it, or none
//
// # Requests from goroutines
//
// A goroutine that is not an actor, such as one that serves an HTTP request, may
// wait for an answer. Its request embeds Asked, which holds a channel for one
// answer: the actor calls Answer or Refuse, and the goroutine receives the result.
// If the actor panics on the request, the actor's guard refuses it at once. If the
// actor is not running, or stops first, ask.DeadLetters refuses it. Actors never
// wait for each other: they answer a message with a message.
//
// # Published values
//
// Reads do not go through an actor's mailbox. The owner of a value publishes an
// immutable copy in a Published cell, and does so before it answers the request
// that changed the value. A client therefore reads its own writes.
package messages
