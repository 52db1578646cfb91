package messages

import (
	"context"
	"time"

	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// LoadCertificates asks to read the certificate files again and to apply the TLS
// settings. If any file or setting is invalid, nothing changes.
//
// From:  supervisor
// Reply: CertificatesLoaded, once the certificates are in force
type LoadCertificates struct {
	ToCerts
	Asked[CertificatesLoaded]
	TLS TLSConfig
}

// CertificatesLoaded is the answer to LoadCertificates.
type CertificatesLoaded struct {
	Changed []string // files whose certificates differ from those before
}

// GetLeaf asks for the certificate with which a service identifies itself in the mesh. The
// agent has one for each service, and for each set of names. It issues another one before that
// expires, and after the root certificate was replaced.
//
// From:  http, mesh, certs
// Reply: Leaf
type GetLeaf struct {
	ToCerts
	Asked[Leaf]
	Service, Datacenter string
	Names               []string    // DNS names that the certificate is for, too
	MeshGateway         bool        // it is for the mesh gateways of the datacenter, and for no service
	Token               secret.Text // the secret of a token that may write the service, or the mesh

	RootID    string // the active root certificate
	RootIndex uint64 // the index at which it was read
	// TrustDomain spares the issuer a read of the roots. Optional, and only without Seen, because it can change during a wait.
	TrustDomain string

	// Seen is the index of the certificate that the requester has. The answer waits for another
	// certificate until Wait ends. 0: the answer does not wait.
	Seen uint64
	Wait context.Context // required with Seen
}

// PrepareLeaf says that a proxy is about to ask for the certificate of a service. The actor has the first one issued
// in advance, unless it is busy with many others. It renews no certificate for this message.
//
// From:  local
// Reply: none
type PrepareLeaf struct {
	ToCerts
	Service, Datacenter string
	Token               secret.Text // as in GetLeaf
}

// Leaf is the answer to GetLeaf.
type Leaf struct {
	// Cert has an index that grows with each certificate of the service. It must not be
	// changed.
	Cert *wire.IssuedCert
	New  bool // it was issued for this request
}

// ListLeaves asks for the certificates of services that this agent keeps renewing.
//
// From:  http
// Reply: a list, those that expire first at its beginning
type ListLeaves struct {
	ToCerts
	Asked[[]LeafState]
}

// LeafState is the certificate of a service. GET /v1/agent/connect/ca/leaves has these fields.
type LeafState struct {
	Service     string // "": it is that of the mesh gateways
	Datacenter  string
	ValidBefore time.Time
	RenewAt     time.Time // the next attempt
	Overdue     bool      // the last attempt has failed
}
