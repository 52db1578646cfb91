package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/redirect"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// userAgent is the User-Agent header of checks.
const userAgent = "Consul Health Check"

// httpRequest returns the probe that sends an HTTP request.
func httpRequest(cfg *Config, run *wire.CheckType) probe {
	method, target := cmp.Or(run.Method, http.MethodGet), secret.URL(cmp.Or(run.ProxyHTTP, run.HTTP))
	return func(ctx context.Context) result {
		secure, err := tlsConfig(cfg, run)
		if err != nil {
			return failing("%s", err)
		}
		transport := &http.Transport{
			Proxy:             proxyFor(http.ProxyFromEnvironment),
			DisableKeepAlives: true, // a reused connection may be closed already, and would fail the check
			TLSClientConfig:   secure,
			ForceAttemptHTTP2: true,
		}
		defer transport.CloseIdleConnections()
		client := &http.Client{Transport: transport, CheckRedirect: redirectPolicy(run)}
		req, err := http.NewRequestWithContext(ctx, method, target.Reveal(), strings.NewReader(run.Body))
		if err != nil {
			return failing("%s", secret.URLError(err))
		}
		for name, values := range run.Header {
			for _, v := range values {
				req.Header.Add(name, v)
			}
		}
		req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
		for name, value := range map[string]string{"User-Agent": userAgent, "Accept": "text/plain, text/*, */*"} {
			if req.Header.Get(name) == "" {
				req.Header.Set(name, value)
			}
		}
		resp, err := client.Do(req)
		if err != nil {
			return failing("%s", secret.URLError(err))
		}
		defer resp.Body.Close()
		body := &watchedBody{ReadCloser: resp.Body, opened: time.Now()}
		resp.Body = body
		r := evaluateResponse(run, resp, outputLimit(cfg, run))
		drain(resp)
		if r.status != wire.HealthCritical && body.broken(resp, ctx.Err() != nil) {
			r = failing("the body is incomplete after %d bytes (%s): %s", body.size, body.err, r.output)
		}
		return result{r.status, "HTTP " + method + " " + target.String() + ": " + r.output}
	}
}

// withholdCredentials is the redirect policy of HTTP checks. A check follows a redirect from https to http or to another server, but its
// headers and body stay behind because they may hold credentials.
func withholdCredentials(next *http.Request, via []*http.Request) error {
	if redirect.Downgrades(next, via) || redirect.LeavesServer(next, via) {
		next.Header = http.Header{"User-Agent": next.Header["User-Agent"], "Accept": next.Header["Accept"]}
		next.Body, next.GetBody, next.ContentLength = nil, nil, 0
	}
	return redirect.Limit(via)
}

// tcpConnect returns the probe that passes when a TCP connection is established.
func tcpConnect(cfg *Config, run *wire.CheckType) probe {
	return func(ctx context.Context) result {
		secure, err := tlsConfig(cfg, run)
		if err != nil {
			return failing("%s", err)
		}
		kind := "TCP"
		dial := (&net.Dialer{}).DialContext
		if run.TCPUseTLS {
			kind = "TCP+TLS"
			dial = (&tls.Dialer{Config: secure}).DialContext
		}
		conn, err := dial(ctx, "tcp", run.TCP)
		if err != nil {
			return failing("%s", err)
		}
		conn.Close()
		return passing("%s connect %s: Success", kind, run.TCP)
	}
}

// udpDatagram returns the probe that sends an empty datagram. It fails only if the
// sender is told that the port is closed: many UDP services do not answer.
func udpDatagram(_ *Config, run *wire.CheckType) probe {
	return func(ctx context.Context) result {
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", run.UDP)
		if err != nil {
			return failing("%s", err)
		}
		defer conn.Close()
		if until, ok := ctx.Deadline(); ok {
			// A little before the timeout, because no answer means that the check
			// passes.
			_ = conn.SetDeadline(until.Add(-time.Until(until) / 10))
		}
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		err = platform.ReportClosedPort(conn.(*net.UDPConn))
		if err != nil {
			return failing("%s", err)
		}
		if _, err := conn.Write(nil); err != nil {
			return failing("%s", err)
		}
		_, err = conn.Read(make([]byte, 1))
		// On a busy machine, the timeout can close the socket before the read notices its deadline.
		timedOut := errors.Is(err, net.ErrClosed) && errors.Is(ctx.Err(), context.DeadlineExceeded)
		replied := err == nil || errors.Is(err, platform.ErrMessageSize)
		if !replied && !timedOut && !errors.Is(err, os.ErrDeadlineExceeded) {
			return failing("%s", err)
		}
		return passing("UDP connect %s: Success", run.UDP)
	}
}
