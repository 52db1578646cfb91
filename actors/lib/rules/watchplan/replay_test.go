package watchplan

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"
)

// handlerTransport serves requests in memory, so that the client's backoff takes virtual time.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestFailedQueryRepeatsNothing(t *testing.T) {
	// A response is "INDEX VALUE" for a key, the digits of the events' IDs for events, or a failure.
	const failure = "500"
	for name, tt := range map[string]struct {
		kind                     string
		responses, want, indexes []string
	}{
		"old_events":    {"event", []string{"1", "12", failure, failure, "12"}, []string{"1", "2"}, []string{"", "1", "2", "2", "2"}},
		"new_event":     {"event", []string{"12", failure, "123", failure, "123"}, []string{"12", "3"}, []string{"", "2", "2", "3", "3"}},
		"first_events":  {"event", []string{failure, "12"}, []string{"12"}, []string{"", ""}},
		"same_value":    {"key", []string{"7 a", failure, failure, "7 a", "8 b"}, []string{"a", "b"}, []string{"", "7", "", "", "7"}},
		"lower_index":   {"key", []string{"7 a", failure, "3 b"}, []string{"a", "b"}, []string{"", "7", ""}},
		"first_missing": {"key", []string{failure, "7 "}, []string{"missing"}, []string{"", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				params := map[string]any{"type": tt.kind}
				if tt.kind == "key" {
					params["key"] = "k"
				}
				plan, err := Parse(params)
				if err != nil {
					t.Fatal(err)
				}
				var got, indexes []string
				plan.Handle(func(_ uint64, result any) { got = append(got, describe(result)) })
				client, err := api.NewClient(&api.Config{HttpClient: &http.Client{Transport: handlerTransport(func(w http.ResponseWriter, r *http.Request) {
					if len(indexes) == len(tt.responses) {
						go plan.Stop()
						<-r.Context().Done()
						return
					}
					response := tt.responses[len(indexes)]
					indexes = append(indexes, r.URL.Query().Get("index"))
					if response == failure {
						http.Error(w, "context canceled", http.StatusInternalServerError)
						return
					}
					respond(w, response)
				})}})
				if err != nil {
					t.Fatal(err)
				}
				if err := plan.RunWithClientAndHclog(client, hclog.NewNullLogger()); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(got, tt.want) || !slices.Equal(indexes, tt.indexes) {
					t.Errorf("the handler received %q, want %q; the queries had the indexes %q, want %q", got, tt.want, indexes, tt.indexes)
				}
			})
		})
	}
}

func respond(w http.ResponseWriter, response string) {
	w.Header().Set("X-Consul-LastContact", "0")
	if index, value, isKey := strings.Cut(response, " "); isKey {
		w.Header().Set("X-Consul-Index", index)
		if value == "" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_ = json.NewEncoder(w).Encode(api.KVPairs{{Key: "k", Value: []byte(value)}})
		return
	}
	var events []api.UserEvent
	for _, digit := range response {
		events = append(events, api.UserEvent{ID: fmt.Sprintf("00000000-0000-0000-0000-00000000000%c", digit), Name: string(digit)})
		w.Header().Set("X-Consul-Index", string(digit))
	}
	_ = json.NewEncoder(w).Encode(events)
}

func describe(result any) (text string) {
	switch result := result.(type) {
	case *api.KVPair:
		return string(result.Value)
	case []*api.UserEvent:
		for _, e := range result {
			text += e.Name
		}
		return text
	}
	return "missing"
}
