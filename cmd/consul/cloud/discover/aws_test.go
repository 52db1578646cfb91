package discover

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

const awsQuery = "provider=aws tag_key=role tag_value=consul access_key_id=id secret_access_key=hush session_token=hush"

// TestRegionWithoutToken is a container on an instance with a hop limit of 1: the response with the token never arrives.
func TestRegionWithoutToken(t *testing.T) {
	tier.Long(t)
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("GET /latest/dynamic/instance-identity/document", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"region":"eu-west-1"}`)
	})
	mux.HandleFunc("POST /", ec2)
	server := allow(t, httptest.NewServer(mux))
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", server.URL)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	expect(t, awsQuery+" endpoint="+server.URL, "10.0.0.1 10.0.0.2 10.0.0.3", "")
}

func TestEC2Errors(t *testing.T) {
	const response = `<?xml version="1.0" encoding="UTF-8"?>
<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors><RequestID>1</RequestID></Response>`
	other := allow(t, httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") })))
	for _, tt := range []struct {
		status     int
		body, want string
	}{
		{403, fmt.Sprintf(response, "UnauthorizedOperation", "You are not authorized."), "403 Forbidden: UnauthorizedOperation: You are not authorized."},
		{403, fmt.Sprintf(response, "SignatureDoesNotMatch", "Expected:\nx-amz-security-token:hush"), "SignatureDoesNotMatch: Expected:"},
		{502, "no upstream", "502 Bad Gateway: no upstream"},
		{307, "", "which would receive the request's credentials"},
	} {
		server := allow(t, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", other.URL)
			w.WriteHeader(tt.status)
			fmt.Fprint(w, tt.body)
		})))
		expect(t, awsQuery+" region=eu-west-1 endpoint="+server.URL, "", tt.want)
	}
}
