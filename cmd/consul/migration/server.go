package migration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// request is a path of the API, with parameters that each start with "&".
type request struct{ path, query string }

// server is one side of a rehearsal. Its errors never quote a response or a URL, which may contain secrets.
type server struct {
	config    *api.Config                                 // completed by api.NewClient
	roundTrip func(*http.Request) (*http.Response, error) // follows no redirect, which would list a different path
}

func restoredServer(handler http.Handler) *server {
	return &server{&api.Config{}, func(r *http.Request) (*http.Response, error) {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, r)
		return response.Result(), nil
	}}
}

var errUnused = errors.New("the feature is disabled in the cluster, but the snapshot has objects")

// unusedTexts holds parts of the errors for a feature that a server lacks or has disabled.
var unusedTexts = []string{
	wire.ErrACLDisabled.Error(), wire.ErrUnknownKind.Error(), connectca.ErrNotReady.Error(),
	"Connect must be enabled", "peering must be enabled", "Token replication is required",
}

// get returns the objects in a response, or in its field within.
func (s *server) get(ctx context.Context, req request, within string) ([]any, error) {
	response, body, err := s.send(ctx, req)
	says := func(text string) bool { return bytes.Contains(body, []byte(text)) }
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("no response within %v", requestTimeout)
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusForbidden || isFiltered(response):
		return nil, errors.New("the token cannot read all of it; use a management token")
	case response.StatusCode == http.StatusNotFound && (response.Header.Get("X-Consul-Index") != "" || says(wire.ErrACLNotFound.Error())):
		return nil, nil // any other 404 may come from a proxy, or mean that the route is missing
	case response.StatusCode == http.StatusOK:
		return decodeObjects(body, within)
	case errors.Is(wire.RemoteError(body), endpoint.ErrPeeringAtConsul):
		return nil, errors.New("a migrated agent cannot read this from Consul's servers; rehearse with the address of a server")
	case slices.ContainsFunc(unusedTexts, says):
		return nil, errUnused
	}
	return nil, fmt.Errorf("the response has status %d", response.StatusCode)
}

func (s *server) send(ctx context.Context, req request) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c := s.config
	target := &url.URL{Scheme: c.Scheme, Host: c.Address, Path: c.PathPrefix + req.path, RawQuery: "consistent" + req.query}
	r := (&http.Request{Method: http.MethodGet, URL: target, Header: http.Header{"X-Consul-Token": {c.Token}}}).WithContext(ctx)
	if strings.HasPrefix(c.Address, "/") { // a unix socket, which the transport dials
		target.Host = "localhost"
	}
	if c.HttpAuth != nil {
		r.SetBasicAuth(c.HttpAuth.Username, c.HttpAuth.Password)
	}
	response, err := s.roundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response, body, err
}

func decodeObjects(body []byte, within string) ([]any, error) {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if decoder.Decode(&value) != nil {
		return nil, errors.New("the response is not JSON")
	}
	if within != "" {
		value = valueAt(value, within)
	}
	if list, ok := value.([]any); ok || value == nil {
		return list, nil
	}
	return []any{value}, nil
}
