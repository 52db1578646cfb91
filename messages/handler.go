package messages

import "time"

// Watch is a watch of the configuration: a query, and the handler that runs for its result now and
// after each change. One of Args, Script and Request is set.
type Watch struct {
	// Query has the parameters of the query, such as type and key, for actors/lib/rules/watchplan.
	Query map[string]any

	Args    []string      `secret:"args"` // a program with its arguments
	Script  string        `secret:"text"` // a line for the shell
	Request *WatchRequest // an HTTP request
}

// WatchRequest is the HTTP request of a handler. Its body is the result as JSON.
type WatchRequest struct {
	Method        string
	URL           string              `secret:"text"` // a webhook's path is its credential
	Header        map[string][]string `secret:"text"`
	Timeout       time.Duration
	TLSSkipVerify bool // accept any certificate
}
