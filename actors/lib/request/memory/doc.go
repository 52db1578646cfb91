// Package memory limits the memory of large requests and answers, for all listeners of the agent together.
//
//	http, serverrpc ──Open──▶ Account of a request ──Take──▶ Budget
//	serverrpc/client ──Of(ctx)──▶ the same Account, for the answer of a server
//
// A limit on the number of requests does not limit their memory: one answer may have a hundred bytes or a
// hundred megabytes. Each request therefore has an Account. It takes memory before something large is built,
// read or sent, and closes the Account when the client has the answer. While the Budget is used up, Take
// waits for a short time, and then refuses. Small requests take nothing and never wait.
//
// One client gets at most half of the Budget. The Account that has been building for the longest time may
// exceed the Budget, so that an answer that is larger than the Budget can be built, too, one at a time.
//
// The package is no actor. Any number of goroutines may use a Budget, and one at a time an Account.
package memory
