package http

import (
	"net/http"

	"github.com/actor-consul/consul/messages/wire"
)

// answer is what a handler returns. respond writes it to the client.
type answer struct {
	status      int             // 0 is 200
	header      http.Header     // beside those of setCommonHeaders and setAPIHeaders
	meta        *wire.QueryMeta // for the headers of a read, such as X-Consul-Index
	consistency string          // X-Consul-Effective-Consistency; empty: leave it out

	// withoutMeta leaves out the headers of a read, in the few cases where Consul does.
	withoutMeta bool

	// The body: at most one of these is set.
	json     any
	text     string
	raw      *raw
	encoding *encoding
	stream   func(http.ResponseWriter) // writes the body itself

	// onSent is called after the whole answer has been sent.
	onSent func()

	datacenter string // that has answered, if it is another one or a query has chosen it
}

// raw is a body with its own content type, such as a value of the KV store.
type raw struct {
	contentType string
	bytes       []byte
}

// emptyAnswer is status 200 without a body.
var emptyAnswer = &answer{}

// Most writes answer true. respond has that encoded already.
var (
	trueAnswer   = jsonAnswer(true)
	trueEncoding = &encoding{contentType: typeJSON, body: []byte("true")}
)

// jsonAnswer returns an answer whose body is v as JSON.
func jsonAnswer(v any) *answer { return &answer{json: v} }

// idResponse holds the ID of the object that a request has written.
type idResponse struct{ ID string }
