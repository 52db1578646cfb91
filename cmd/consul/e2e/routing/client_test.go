package routing

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const requestTimeout = 20 * time.Second

// Errors that a proxy has responded with.
var (
	errUnavailable = errors.New("unavailable")
	errDenied      = errors.New("denied")
)

// client sends requests to one address, and never retries. With TCP, a request is a connection, and its hash key selects the source
// address. One HTTP connection stays open, and every fourth request uses a new one instead.
type client struct {
	address, protocol string
	plane             plane
	kept, fresh       *http.Client
	sent              int
}

func newClient(p plane, address, protocol string) *client {
	c := &client{address: address, protocol: protocol, plane: p}
	newHTTP := func(once bool) *http.Client {
		transport := &http.Transport{DialContext: c.dialer(0).DialContext, Protocols: new(http.Protocols), DisableKeepAlives: once}
		transport.Protocols.SetHTTP1(protocol == "http")
		transport.Protocols.SetUnencryptedHTTP2(protocol != "http")
		return &http.Client{Transport: transport, Timeout: requestTimeout}
	}
	c.kept, c.fresh = newHTTP(false), newHTTP(true)
	return c
}

func (c *client) dialer(hashKey int) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: c.plane.clientIP(hashKey)}, Timeout: requestTimeout}
}

func (c *client) dial(hashKey int) (net.Conn, error) { return c.dialer(hashKey).Dial("tcp", c.address) }

// ping sends a line, and returns the address of the application that responded.
func ping(conn net.Conn) (string, error) {
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return "", err
	}
	fmt.Fprintln(conn, "ping")
	line, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line), err
}

// post sends an HTTP request or a gRPC call, and returns the address of the application that responded.
func (c *client) post(r request, hashKey int) (string, error) {
	const emptyMessage = "\x00\x00\x00\x00\x00"
	req, err := http.NewRequest(http.MethodPost, "http://"+c.address+r.path, strings.NewReader(emptyMessage))
	if err != nil {
		return "", err
	}
	req.Header.Set(groupHeader, r.group)
	req.Header.Set(hashHeader, fmt.Sprint("user-", hashKey))
	if c.protocol == "grpc" {
		req.Header.Set("Content-Type", grpcType)
		req.Header.Set("Te", "trailers")
	}
	through := c.kept
	if c.sent++; c.sent%4 == 0 {
		through = c.fresh
	}
	resp, err := through.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	detail := cmp.Or(resp.Header.Get("Grpc-Message"), strings.TrimSpace(string(body)))
	switch status := cmp.Or(resp.Header.Get("Grpc-Status"), resp.Trailer.Get("Grpc-Status"), fmt.Sprint(resp.StatusCode)); status {
	case "200", "0":
		return resp.Header.Get(addressHeader), nil
	case "503", "14":
		return "", fmt.Errorf("%w: %s", errUnavailable, detail)
	case "403", "7":
		return "", errDenied
	default:
		return "", fmt.Errorf("status %s: %s", status, detail)
	}
}
