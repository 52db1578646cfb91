package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"
)

// failingAgent fails a number of requests, and then succeeds.
type failingAgent struct {
	text               string
	failures, requests int
}

func (a *failingAgent) RoundTrip(*http.Request) (*http.Response, error) {
	a.requests++
	status := http.StatusOK
	if a.requests <= a.failures {
		status = http.StatusInternalServerError
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(a.text))}, nil
}

func TestSnapshotWaitsOnlyForThePeerSet(t *testing.T) {
	const changing = "Raft error when taking snapshot: cannot take snapshot now, " +
		"wait until the configuration entry at 57 has been applied (have applied 56)"
	for _, tt := range []struct {
		text               string
		failures, requests int
	}{
		{changing, 2, 3},
		{changing, 100, snapshotAttempts},
		{"no space left on device", 2, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &failingAgent{text: tt.text, failures: tt.failures}
			agent, err := api.NewClient(&api.Config{HttpClient: &http.Client{Transport: server}})
			if err != nil {
				t.Fatal(err)
			}
			_, _, err = RequestSnapshot(t.Context(), agent, false)
			if server.requests != tt.requests || (err == nil) != (tt.requests > tt.failures) {
				t.Errorf("%+v: %d requests, error %v", tt, server.requests, err)
			}
		})
	}
}
