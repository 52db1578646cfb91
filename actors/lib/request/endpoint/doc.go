// Package endpoint defines the requests that servers execute. Each method of Consul's RPC
// is a value with a name, types and rules.
//
//	invoke    ──▶ ListNodes.Eval(env, args, reply)           a read
//	          ──▶ Register.Prepare → raft → Register.Result  a write
//	serverrpc ──▶ Lookup("Catalog.ListNodes")                a method by its name
//
// The package is pure. A read is a function of a View. A write has two functions: Prepare
// checks the request on the leader before it enters the log, and Result turns what the
// state returned for the log entry into the reply. Leadership, forwarding and waiting belong
// to actors/lib/request/dispatch. This package has only the rule for when a blocking query is
// answered (Blocking).
//
// Every method checks the rights of the caller, Env.Rights (package acl). Errors have
// Consul's texts, which clients match.
package endpoint
