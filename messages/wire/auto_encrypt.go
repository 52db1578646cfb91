package wire

// AutoEncryptMethod is the method with which a client agent asks a server for its certificate. A
// client may call it without one; see IsUnverified.
const AutoEncryptMethod = "AutoEncrypt.Sign"

// AutoEncryptRequest asks for the certificate of a client agent. It is not forwarded to another
// datacenter, where the certificate would be of no use.
type AutoEncryptRequest struct {
	Datacenter string // of the client
	CSR        string // PEM
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *AutoEncryptRequest) RequestDatacenter() string { return "" }

// SignedResponse answers AutoEncrypt.Sign.
type SignedResponse struct {
	IssuedCert     IssuedCert
	ConnectCARoots IndexedCARoots
	// ManualCARoots are the authorities of the certificates of the servers, in PEM.
	ManualCARoots        []string
	GossipKey            string `secret:"text"`
	VerifyServerHostname bool
}
