package messages

import "github.com/actor-consul/consul/messages/wire"

// ConfigureCA applies a new configuration to the mesh CA. It may rotate the root certificate.
//
//	From:  dispatch
//	Reply: Unit when the configuration is committed. ErrNotLeader unless this server is the leader
type ConfigureCA struct {
	ToAuthority
	Asked[Unit]
	Config *wire.CAConfiguration // nil: keep the configuration, and generate a new key and root
}

// SignInVault asks Vault to sign a mesh certificate. The sender has validated the CSR and the caller's permissions.
//
//	From:  dispatch
//	Reply: the PEM certificate; a leaf is followed by its issuer. ErrNotLeader unless this server is the leader
type SignInVault struct {
	ToAuthority
	Asked[string]
	CSR          string // PEM
	Intermediate bool   // the CSR is for another datacenter's intermediate CA, not for a leaf certificate
}

// CheckCA asks whether the CA of this datacenter works. With Vault, the check sends requests to it.
//
// From:  dispatch
// Reply: the status. ErrNotLeader unless this server leads
type CheckCA struct {
	ToAuthority
	Asked[wire.CAStatus]
	Cached bool // the result of the last periodic check is enough
}

// CAHealth is what the authority actor of a leader publishes.
type CAHealth struct {
	Failing bool // the last check of the CA failed, or Vault has just failed to sign
}
