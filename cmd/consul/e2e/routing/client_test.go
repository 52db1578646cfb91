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

// client sends requests to one address. Its HTTP connection stays open, and it never retries. With TCP, a request is a connection.
type client struct {
	address, protocol string
	dialer            *net.Dialer
	http              *http.Client
}

func newClient(from net.IP, address, protocol string) *client {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: requestTimeout}
	transport := &http.Transport{DialContext: dialer.DialContext, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(protocol == "http")
	transport.Protocols.SetUnencryptedHTTP2(protocol != "http")
	return &client{address, protocol, dialer, &http.Client{Transport: transport, Timeout: requestTimeout}}
}

func (c *client) dial() (net.Conn, error) { return c.dialer.Dial("tcp", c.address) }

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
func (c *client) post(r request, hashKey string) (string, error) {
	const emptyMessage = "\x00\x00\x00\x00\x00"
	req, err := http.NewRequest(http.MethodPost, "http://"+c.address+r.path, strings.NewReader(emptyMessage))
	if err != nil {
		return "", err
	}
	req.Header.Set(groupHeader, r.group)
	req.Header.Set(hashHeader, hashKey)
	if c.protocol == "grpc" {
		req.Header.Set("Content-Type", grpcType)
		req.Header.Set("Te", "trailers")
	}
	resp, err := c.http.Do(req)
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
