package messages

import "time"

// RecordRequest asks for a line in the audit log about a request of the HTTP API that was answered. It has no secrets.
//
// From:  http
// Reply: nothing, when the line is written
type RecordRequest struct {
	ToAudit
	Asked[Unit]

	Received  time.Time
	Accessor  string // of the client's token; empty without access control, and for a token that is unknown
	Method    string
	URL       string // path and parameters, without tokens
	From      string // the address of the client
	UserAgent string
	Host      string // as the client calls this agent
	Status    int    // 0: the client did not wait for the answer

	Objects []AuditObject // named by the body
	Omitted int           // the number of further objects
}

// AuditObject identifies an object in the audit log. It never holds the object's value. Only Type is always set.
type AuditObject struct {
	Type       string // such as "key", "service", or a config entry's kind
	Verb       string // of an operation in a transaction
	Name, ID   string
	Node       string
	Source     string // of an intention, whose Name is its destination
	Datacenter string // if the body selects it
}

// RecordRequests requests the lines of several HTTP requests in one write.
//
// From:  http
// Reply: the number of lines that were written, also with an error
type RecordRequests struct {
	ToAudit
	Asked[int]

	Requests []RecordRequest // they get no replies
}
