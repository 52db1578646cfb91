package supervisor

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/agent/handler"
	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) handler() actor.Producer {
	return handler.New(handler.Config{
		Logger:  b.logger(handler.Name),
		Library: logs.Hclog(b.logger(handler.Name).Named("agent")),
		Watches: b.cfg.Settings.Watches,
		Tokens:  &b.tokens,
		Client:  b.apiClients(),
	})
}

// apiClients returns a constructor for clients of this agent's own HTTP API. They use no socket, so they need no reachable listener and no
// certificate, and do not count towards limits.http_max_conns_per_client. They share one pool, so a discarded client leaks no connection.
func (b *builder) apiClients() func(datacenter, token string) (*api.Client, error) {
	pool := &http.Client{Transport: patient{&http.Transport{DialContext: b.dialHTTP, MaxIdleConnsPerHost: math.MaxInt}}}
	return func(datacenter, token string) (*api.Client, error) {
		return api.NewClient(&api.Config{Address: "localhost", Scheme: "http", Datacenter: datacenter, Token: token, HttpClient: pool})
	}
}

// patient sends the requests of watches. While the agent leaves, its HTTP listener refuses new requests. A watch then waits for the
// end of the agent: to report an error and to try again would only fill the log.
type patient struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (p patient) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := p.Transport.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusServiceUnavailable {
		return resp, err
	}
	text, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil {
		return nil, err
	}
	if errors.Is(wire.RemoteError(text), messages.ErrLeaving) {
		select {
		case <-r.Context().Done():
			return nil, r.Context().Err()
		case <-time.After(listenerPatience):
		}
	}
	resp.Body = io.NopCloser(bytes.NewReader(text))
	return resp, nil
}

// listenerPatience is how long a watch waits for the HTTP listener, which may be restarting.
const listenerPatience = 15 * time.Second

var errNoListener = errors.New("this agent's HTTP listener is not accepting connections")

// dialHTTP connects to the HTTP listener of this agent within the process.
func (b *builder) dialHTTP(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, listenerPatience, errNoListener)
	defer cancel()
	here, there := net.Pipe()
	select {
	case b.ownConns <- there:
		return here, nil
	case <-b.life.Done():
		return nil, messages.ErrLeaving
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
