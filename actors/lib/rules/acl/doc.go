// Package acl describes who makes a request, and what that caller may do.
//
//	http, dns, rpc, serverrpc ──Token──▶ Caller ──dispatch.As──▶ every request
//	leader, local, health …   ──Agent──▶
//	endpoint, http, dns ──Rights.Allows(Right)──▶ yes or no
//
// Every request has a Caller, and every entrance of the agent asks Rights before it
// reads or changes anything. The zero Caller has no rights: a request that lost its caller
// on the way is refused. An entrance that is open to every caller asks for Anyone.
//
// Access control is not enabled yet: Unrestricted gives every known caller all rights.
//
// The rules of policies become Rights in two steps:
//
//	new rules ──Parse──▶ Policy or a Mistake, which names the right word
//	rules in the log ──ParseStored──▶ Policy
//	templates, identities ──Rules──▶ rules
//	the policies of a caller ──Compile──▶ Authorizer: it decides, and explains
//
// The package is pure: it has no state and no goroutines.
package acl
