package mesh

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	trafficPath = "/v1/connect/traffic"
	// trafficTimeout limits one read of the traffic figures.
	trafficTimeout = 30 * time.Second
)

var errNoTraffic = errors.New("the agent or the leader does not collect traffic figures, because it runs HashiCorp Consul")

// trafficClient reads the traffic figures and related data. Instead of printing a warning when ACLs filter a response, it records that.
type trafficClient struct {
	*api.Client
	next     http.RoundTripper
	filtered bool // ACLs have filtered a response, or may have
}

// newTrafficClient returns a client that adds parameters to its requests for the traffic figures.
func newTrafficClient(flags *cli.HTTPFlags, parameters url.Values) (*trafficClient, error) {
	cfg := flags.Config()
	agent, err := cli.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	c := &trafficClient{Client: agent, next: cfg.HttpClient.Transport}
	cfg.HttpClient.Transport = cli.WithParameters(c, trafficPath, parameters)
	return c, nil
}

// RoundTrip implements http.RoundTripper. Consul's client reports filtering only for responses with consistency headers.
func (c *trafficClient) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusOK && cli.MayBeFiltered(r, response) {
		c.filtered = true
	}
	return response, err
}

// read decodes the response to a GET request.
func (c *trafficClient) read(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	_, err := c.Raw().Query(path, into, new(api.QueryOptions).WithContext(ctx))
	return err
}

// traffic reads the figures.
func (c *trafficClient) traffic(ctx context.Context) (s trafficrpc.Traffic, err error) {
	err = c.read(ctx, trafficPath, &s)
	var status api.StatusError
	if errors.As(err, &status) && (status.Code == http.StatusNotFound || status.Code == http.StatusNotImplemented || wire.IsUnknownMethod(err)) {
		return s, fmt.Errorf("%w (HTTP status %d)", errNoTraffic, status.Code)
	}
	return s, err
}
