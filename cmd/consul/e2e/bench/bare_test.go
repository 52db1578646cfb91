//go:build bench

package bench

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// bareEnv is the environment variable that makes the test binary a bare server. It has the answer.
const bareEnv = "CONSUL_BENCH_BARE"

// bareAnswer is the answer of a bare server to every request.
type bareAnswer struct {
	DNS    []byte // a packet; or
	Header http.Header
	Body   []byte
	Log    string // a file that has the body of each request on disk before the answer; optional

	Certificate string // enables HTTPS; see certificateOf

	log bareLog
}

// bareLog appends to a file. Writes that wait together share one fsync.
type bareLog chan bareWrite

type bareWrite struct {
	data []byte
	done chan error
}

func openBareLog(path string) (bareLog, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := file.Truncate(1 << 30); err != nil { // an fsync costs more if the file grows
		return nil, err
	}
	writes := make(bareLog, 256)
	go func() {
		var data []byte
		for first := range writes {
			group := []bareWrite{first}
			for range len(writes) {
				group = append(group, <-writes)
			}
			data = data[:0]
			for _, w := range group {
				data = append(data, w.data...)
			}
			_, err := file.Write(data)
			err = errors.Join(err, file.Sync())
			for _, w := range group {
				w.done <- err
			}
		}
	}()
	return writes, nil
}

func (l bareLog) append(body io.Reader) error {
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	l <- bareWrite{data, done}
	return <-done
}

// runBare serves the JSON-encoded bareAnswer until standard input is closed. A bare server answers every request with the same
// bytes, through the same library as the agent.
func runBare(text string) (err error) {
	var answer bareAnswer
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		return err
	}
	if answer.Log != "" {
		if answer.log, err = openBareLog(answer.Log); err != nil {
			return err
		}
	}
	var addr net.Addr
	if answer.DNS != nil {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		addr = conn.LocalAddr()
		go (&dns.Server{PacketConn: conn, Handler: answer, UDPSize: 4096}).ActivateAndServe() //nolint:errcheck // it ends with the process
	} else {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		addr = l.Addr()
		if answer.Certificate != "" {
			pair, err := tls.LoadX509KeyPair(answer.Certificate+".pem", answer.Certificate+"-key.pem")
			if err != nil {
				return err
			}
			l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2", "http/1.1"}})
		}
		quiet := log.New(io.Discard, "", 0)                          // wrk closes its first connection before the TLS handshake
		go (&http.Server{Handler: answer, ErrorLog: quiet}).Serve(l) //nolint:errcheck // it ends with the process
	}
	fmt.Println(addr)
	io.Copy(io.Discard, os.Stdin) //nolint:errcheck // returns when the parent process closes the pipe or ends
	return nil
}

// ServeDNS implements dns.Handler.
func (b bareAnswer) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	packet := append([]byte(nil), b.DNS...)
	packet[0], packet[1] = byte(q.Id>>8), byte(q.Id)
	w.Write(packet) //nolint:errcheck // the client reports a failure
}

// ServeHTTP implements http.Handler.
func (b bareAnswer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if b.log == nil {
		io.Copy(io.Discard, r.Body) //nolint:errcheck // as above
	} else if err := b.log.append(r.Body); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	for name, values := range b.Header {
		h[name] = values
	}
	h.Set("Content-Length", strconv.Itoa(len(b.Body)))
	w.Write(b.Body) //nolint:errcheck // as above
}

// startBare starts a bare server in a process of its own.
func startBare(t *testing.T, answer bareAnswer) (addr string, pid int) {
	t.Helper()
	text, err := json.Marshal(answer)
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), bareEnv+"="+string(text))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		cmd.Wait() //nolint:errcheck // the exit status does not matter
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the bare server did not start: %v", err)
	}
	return strings.TrimSpace(line), cmd.Process.Pid
}

// answerOf returns the agent's answer for a URL, to be repeated by a bare server.
func answerOf(t *testing.T, url string) bareAnswer {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Transport{DisableCompression: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %v", url, resp.Status, err)
	}
	resp.Header.Del("Date") // net/http adds it
	return bareAnswer{Header: resp.Header, Body: body}
}
