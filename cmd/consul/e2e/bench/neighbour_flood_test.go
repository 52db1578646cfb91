//go:build bench

package bench

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
)

// neighbourVariable holds the server's HTTPS address, followed by keys of neighbourLoads.
const neighbourVariable = "BENCH_NEIGHBOUR"

// tlsClient sends HTTP/1 requests over one connection, with as little CPU time as possible.
type tlsClient struct {
	*tls.Conn
	in     *bufio.Reader
	secret string
}

func dialTLS(addr, secret string) (*tlsClient, error) {
	conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true}) // the benchmark's own server
	return &tlsClient{conn, bufio.NewReaderSize(conn, 32<<10), secret}, err
}

func (c *tlsClient) send(method, path, body string) error {
	_, err := fmt.Fprintf(c, "%s /v1/%s HTTP/1.1\r\nHost: bench\r\nX-Consul-Token: %s\r\nContent-Length: %d\r\n\r\n%s", method, path, c.secret, len(body), body)
	return err
}

func (c *tlsClient) do(method, path, body string) error {
	if err := c.send(method, path, body); err != nil {
		return err
	}
	return skipAnswer(c.in)
}

func (c *tlsClient) putRandom(prefix string, size int) error {
	return c.do("PUT", fmt.Sprint("kv/", prefix, rand.IntN(1000)), fmt.Sprintf("%0*d", size, rand.Int()))
}

func (c *tlsClient) register(service string, instance int) error {
	return c.do("PUT", "catalog/register", fmt.Sprintf(`{"Node": "host", "Address": "127.0.0.9", "Service": {"Service": %q, "ID": "%[1]s-%d", "Port": %d}}`,
		service, instance, 1+rand.IntN(65535)))
}

// neighbourLoads lists what the noisy token repeats, and on how many connections.
var neighbourLoads = map[string][]struct {
	connections int
	request     func(*tlsClient) error
}{
	"writes": {
		{64, func(c *tlsClient) error { return c.putRandom("noisy/tree/", 1<<10) }},
		{8, func(c *tlsClient) error { return c.putRandom("noisy/large/", 64<<10) }},
	},
	"reads": {{32, func(c *tlsClient) error { return c.do("GET", "kv/noisy/tree/?recurse", "") }}},
	"streams": {
		{8, func(c *tlsClient) error { return c.register("noisy", rand.IntN(200)) }},
		{64, func(c *tlsClient) error {
			if err := c.send("GET", "health/stream", ""); err != nil {
				return err
			}
			return skipAnswer(c.in) // returns only if the stream ends
		}},
	},
}

// runNeighbour floods a server until standard input is closed, and then prints the number of completed requests.
func runNeighbour(args string) error {
	fields, ended := strings.Fields(args), make(chan error)
	var completed atomic.Int64
	for _, name := range fields[1:] {
		for _, load := range neighbourLoads[name] {
			for range load.connections {
				go func() {
					c, err := dialTLS(fields[0], secretOf(noisyToken))
					for ; err == nil; completed.Add(1) {
						err = load.request(c)
					}
					ended <- fmt.Errorf("%s: %w", name, err)
				}()
			}
		}
	}
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		fmt.Println(completed.Load())
		ended <- err
	}()
	return <-ended
}
