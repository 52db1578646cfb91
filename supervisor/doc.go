// Package supervisor starts the actors of an agent, restarts those that fail, and stops
// them in order. It is the only package that knows all actors.
//
// tree.go has the actors in start order, and docs/design/overview.md describes them. The agent stops
// in the opposite order, after the leave plan (plan.go).
//
// # Failures
//
// Every actor has a guard around it. When the actor panics, the guard logs the stack and
// answers the current request with an error. Then the actor is restarted under the same
// address. The wait before a restart grows while the actor keeps failing (policy.go). If
// an actor fails too often, the agent stops with an error that names the actor and the
// reason. A failure of catalog or raft always ends the agent. An operator can restart any
// other actor by the same path (restart.go).
//
// The root also notices an actor that is stuck in one message (hang.go). It reports the
// actor, transfers leadership if necessary, and finally ends the agent, unless that
// would cost the quorum.
//
// # Stopping
//
// The actors are stopped one after the other, each with a time limit. An actor has stopped
// when its background work (actors/lib/actorkit/work) has also ended. One that exceeds the limit
// is left behind and named in the final error. The order is decided by pure code
// (state.go). Each step is an Event, which the log and the tests use.
package supervisor
