package parity

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// protocols are those of the three services. Each service is named after its protocol.
var protocols = []string{"http", "http2", "grpc"}

// weights holds each service's weights for the instances a and b. They are large, so that the order of requests matters.
var weights = map[string][2]int{"http": {25, 100}, "http2": {31, 127}, "grpc": {100, 100}}

// The subsets of each service. It has the instances a and b, and one whose port refuses connections.
const (
	subsetA        = "a"
	subsetB        = "b"
	subsetBoth     = "both"
	subsetDead     = "dead"
	subsetHalfDead = "half-dead" // a and the dead instance
	subsetEmpty    = "empty"
	subsetFailover = "failover" // empty, and fails over to b
	viaSplitter    = ""
)

// settings are the parts of the configuration that the cases of one round share.
type settings struct {
	Protocol string
	Balancer *api.LoadBalancer  `json:",omitempty"`
	Splits   []api.ServiceSplit `json:",omitempty"`
}

// testCase is one generated case. Zero values are the simplest choice.
type testCase struct {
	Number   int
	Settings settings
	Routes   []api.ServiceRoute `json:",omitempty"` // a request that matches none goes to subset a
	Timeout  timeoutKind        `json:",omitempty"` // is set on all routes
	Request  request
	Service  behaviour `json:",omitzero"`

	// Lockstep makes each side wait until the other has received the headers, or a piece of the body, before it sends the next piece.
	Lockstep bool `json:",omitempty"`
	// Burst sends this many requests concurrently. The service responds when it has received all of them.
	Burst int `json:",omitempty"`
	// Spread sends this many requests in sequence, and counts them by instance.
	Spread int `json:",omitempty"`
	// Ejects sends the requests through a second caller's proxy, which has passive health checks.
	Ejects bool `json:",omitempty"`
}

type timeoutKind string

const (
	requestTimeout timeoutKind = "RequestTimeout"
	idleTimeout    timeoutKind = "IdleTimeout"
)

type request struct {
	HTTP2          bool `json:",omitempty"`
	Method, Target string
	Host           string `json:",omitempty"`
	JWT            string `json:",omitempty"` // how long ago the token expired, as a duration
	content
	Cancel moment `json:",omitempty"` // when the client gives up
}

// content holds a message's headers, body and trailers.
type content struct {
	Headers  fields  `json:",omitempty"`
	Padding  int     `json:",omitempty"` // the size of an additional header
	Pieces   []int   `json:",omitempty"` // the body's sizes, one for each write
	Framing  framing `json:",omitempty"`
	Trailers fields  `json:",omitempty"`
}

type framing string

const (
	withLength framing = ""
	streamed   framing = "streamed" // chunked, or HTTP/2 without Content-Length
	byClosing  framing = "until the connection closes"
)

func (c content) size() (n int) {
	for _, piece := range c.Pieces {
		n += piece
	}
	return n
}

// behaviour is what the service does.
type behaviour struct {
	Failures []string `json:",omitempty"` // of the first attempts: "reset", an HTTP status, or "grpc-status: N"
	Interim  []string `json:",omitempty"` // 1xx statuses
	Status   string   `json:",omitempty"` // default 200
	content
	Order      order  `json:",omitempty"`
	Reset      moment `json:",omitempty"`
	Pause      moment `json:",omitempty"` // until the case's timeout has expired; briefly if it has none
	ClosesIdle bool   `json:",omitempty"` // it closes the connection after the response
}

// order says when the service responds.
type order string

const (
	afterRequest order = ""
	duplex       order = "duplex"          // the response's headers come first, and then the pieces of both bodies alternate
	early        order = "before the body" // the whole response, which the client waits for
)

// moment is a point in an exchange.
type moment string

const (
	duringRequest  moment = "during the request body"
	beforeResponse moment = "before the response"
	duringResponse moment = "before the last piece of the response"
)

func (c *testCase) isGRPC() bool {
	return strings.HasPrefix(c.Request.Headers.get("content-type"), "application/grpc")
}

// anyRoute reports whether one of the case's routes has a destination that satisfies f.
func (c *testCase) anyRoute(f func(*api.ServiceRouteDestination) bool) bool {
	return slices.ContainsFunc(c.Routes, func(r api.ServiceRoute) bool { return f(r.Destination) })
}

func (c *testCase) String() string {
	text, err := json.Marshal(c)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func (c *testCase) clone() *testCase {
	copied := &testCase{}
	if err := json.Unmarshal([]byte(c.String()), copied); err != nil {
		panic(err)
	}
	return copied
}
