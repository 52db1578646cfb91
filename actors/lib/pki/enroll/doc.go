// Package enroll holds the formats and rules of a secure cluster's credentials; see docs/design/threat-model.md.
//
//	credentials ──Credentials.Sync──▶ issuer (on the leader) ──▶ records in the system metadata
//	     └──▶ DATA_DIR/secure
//
// The leader's side is in the state files. An agent's side is Credentials, which it stores, and Agent, which obtains them.
package enroll
