package wire

import "time"

// WebLoginTime is how long a login to the web interface is valid.
const WebLoginTime = 7 * 24 * time.Hour

// WebLogoutRequest is the request of ACL.WebLogout.
type WebLogoutRequest struct {
	Datacenter string
	Login      string // the nonce of the login's cookie
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *WebLogoutRequest) RequestDatacenter() string { return r.Datacenter }

// WebLogoutResponse is the reply of ACL.WebLogoutRead.
type WebLogoutResponse struct {
	LoggedOut bool
	QueryMeta
}
