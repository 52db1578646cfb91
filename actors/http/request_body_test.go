package http

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// countedReader counts the calls of Read.
type countedReader struct {
	*strings.Reader
	reads int
}

func (c *countedReader) Read(b []byte) (int, error) {
	c.reads++
	return c.Reader.Read(b)
}

// TestBodyIsReadInOnePiece checks that a body with a declared length needs no growing buffer.
func TestBodyIsReadInOnePiece(t *testing.T) {
	a, value := newTestAgent(t).api(t), strings.Repeat("v", 300_000)
	body := &countedReader{Reader: strings.NewReader(value)}
	r := httptest.NewRequest(http.MethodPut, "/v1/kv/large", body)
	r.ContentLength = body.Size()
	a.ServeHTTP(httptest.NewRecorder(), r)
	if got := call(a, http.MethodGet, "/v1/kv/large?raw", ""); got.Body.String() != value || body.reads > 2 {
		t.Errorf("stored %d bytes in %d reads", got.Body.Len(), body.reads)
	}
}
