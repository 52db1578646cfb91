package http1

import (
	"bufio"
	"errors"
	"net/http"
	"strings"
	"testing"
)

func TestInterimResponses(t *testing.T) {
	for count, want := range map[int]error{8: nil, 10_000: nil, 50_000: errInterim} {
		text := strings.Repeat("HTTP/1.1 102 Processing\r\n\r\n", count) + "HTTP/1.1 200 OK\r\n\r\n"
		resp, err := (&clientConn{in: bufio.NewReader(strings.NewReader(text))}).readHead() //nolint:bodyclose // it has no body yet
		if !errors.Is(err, want) || err == nil && resp.StatusCode != http.StatusOK {
			t.Errorf("after %d interim responses: %v and error %v, want error %v", count, resp, err, want)
		}
	}
}
