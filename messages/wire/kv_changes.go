package wire

// KeyChangesRequest is the request of KVS.Changes.
type KeyChangesRequest struct {
	Datacenter string
	Prefix     string
	Since      string // the Cursor of the previous response; "" or "0" starts a listing
	Limit      int    // the most keys in the response; 0 means the server's maximum
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *KeyChangesRequest) RequestDatacenter() string { return r.Datacenter }

// KeyChanges updates a client's copy of a prefix. The client applies the first four fields in order.
type KeyChanges struct {
	Reset           bool // discard the copy: a complete listing begins
	DeletedPrefixes []string
	Deleted         []string
	Entries         DirEntries
	More            bool // the copy is not complete yet, and the next request does not block
	Cursor          string
}

// Empty reports whether the changes leave the copy as it is.
func (c *KeyChanges) Empty() bool {
	return !c.Reset && len(c.DeletedPrefixes)+len(c.Deleted)+len(c.Entries) == 0
}

// IndexedKeyChanges is the response to KVS.Changes.
type IndexedKeyChanges struct {
	Changes KeyChanges
	QueryMeta
}
