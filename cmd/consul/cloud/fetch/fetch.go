// Package fetch sends the few requests that the program makes to the services of a cloud: AWS, Azure, Google Cloud and Kubernetes.
package fetch

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/redirect"
)

// Client is the default HTTP client for requests that carry credentials.
var Client = &http.Client{CheckRedirect: redirect.SameServer}

// Body sends a request and returns the body of the answer, which may have at most limit bytes.
func Body(client *http.Client, req *http.Request, limit int) ([]byte, error) {
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > limit:
		return nil, fmt.Errorf("the response is larger than %d bytes", limit)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s: %s", resp.Status, Reason(body))
	}
	return body, nil
}

// Reason returns the reason in the body of a refusal, or in the output of a program that failed: its first line or, from
// Kubernetes, the message of the status object. For an EC2 error, it is the code and the start of the message.
func Reason(body []byte) string {
	var status struct{ Message string }
	if json.Unmarshal(body, &status) == nil && status.Message != "" {
		return status.Message
	}
	var failure struct {
		Code    string `xml:"Errors>Error>Code"`
		Message string `xml:"Errors>Error>Message"`
	}
	if xml.Unmarshal(body, &failure) == nil && failure.Code != "" {
		body = []byte(failure.Code + ": " + failure.Message)
	}
	line, _, _ := strings.Cut(strings.TrimSpace(string(body[:min(len(body), 300)])), "\n")
	return line
}
