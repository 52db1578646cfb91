package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// whileAuthorized wraps a streamed response so that it fails at the first write after the client has lost the permission.
func (r *request) whileAuthorized(right acl.Right, stream func(http.ResponseWriter)) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { stream(&authorizedWriter{w, r, right}) }
}

// authorizedWriter checks a permission before each write.
type authorizedWriter struct {
	http.ResponseWriter
	request *request
	right   acl.Right
}

// Write implements io.Writer.
func (w *authorizedWriter) Write(p []byte) (int, error) {
	if err := w.request.may(w.right); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap gives http.ResponseController access to flushing and deadlines.
func (w *authorizedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
