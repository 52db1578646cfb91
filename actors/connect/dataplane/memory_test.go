package dataplane

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/request/memory"
)

func TestMemoryGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logged := observer.New(zap.InfoLevel)
		g := newMemoryGuard(1000)
		var used atomic.Int64
		go g.watch(t.Context(), zap.New(core), used.Load)
		for _, step := range []struct {
			used  int64
			admit bool
			lines int
		}{{790, true, 0}, {800, false, 1}, {750, false, 1}, {690, true, 2}, {750, true, 2}} {
			used.Store(step.used)
			time.Sleep(recollectEvery + memoryCheckInterval)
			synctest.Wait()
			if got := g.admit(); got != step.admit || logged.Len() != step.lines {
				t.Errorf("%+v: admit is %t, with %d log lines", step, got, logged.Len())
			}
		}
	})
}

// TestBulkBudget checks that a transfer uses large buffers only within the budget, completes either way, and returns them.
func TestBulkBudget(t *testing.T) {
	for _, limit := range []int64{1, 3 * int64(len(large{}))} {
		budget, sent := memory.New(limit, 0), make([]byte, largeBuffer)
		from, client := net.Pipe()
		to, service := net.Pipe()
		go func() {
			_, _ = client.Write(sent)
			client.Close()
		}()
		go func() {
			_, _ = pump(to, from, budget)
			to.Close()
		}()
		total, largest := 0, 0
		for buf, err := make([]byte, largeBuffer), error(nil); err != io.EOF; { //nolint:errorlint // Read returns it unwrapped
			var n int
			n, err = service.Read(buf)
			total, largest = total+n, max(largest, n)
		}
		_, free := takeBulk(budget)
		if enough := limit > 1; total != len(sent) || largest > smallBuffer != enough || free != enough {
			t.Errorf("budget %d: %d bytes in writes of up to %d; budget free afterwards: %t", limit, total, largest, free)
		}
	}
}

// TestPauseReturnsBulkBuffers checks that an idle connection holds no large buffers, and that its transfer resumes intact.
func TestPauseReturnsBulkBuffers(t *testing.T) {
	for name, pipe := range map[string]func(*testing.T) (net.Conn, net.Conn){
		"plain": func(*testing.T) (net.Conn, net.Conn) { return net.Pipe() }, "tls": pausingTLSPipe,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := memory.New(3*int64(len(large{})), 0)
				from, client := pipe(t)
				to, service := net.Pipe()
				defer client.Close()
				go func() {
					_, _ = pump(to, from, budget)
					to.Close()
				}()
				for range 3 {
					sent, got := make([]byte, 64<<10), make([]byte, 64<<10)
					_, _ = rand.Read(sent)
					go func() { _, _ = client.Write(sent) }()
					if _, err := io.ReadFull(service, got); err != nil || !bytes.Equal(got, sent) {
						t.Fatalf("the data did not arrive intact: %v", err)
					}
					time.Sleep(2 * bulkPause)
					synctest.Wait()
					account, free := takeBulk(budget)
					if account.Close(); !free {
						t.Fatal("the idle connection holds the budget")
					}
				}
			})
		})
	}
}

// pausingTLSPipe returns a TLS connection whose client pauses in the middle of each large record.
func pausingTLSPipe(t *testing.T) (server, client net.Conn) {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{"db"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, _ := x509.ParseCertificate(der)
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	a, b := net.Pipe()
	return tls.Server(&coalescingConn{Conn: a}, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}),
		tls.Client(pausingConn{b}, &tls.Config{RootCAs: roots, ServerName: "db", DynamicRecordSizingDisabled: true})
}

type pausingConn struct{ net.Conn }

func (c pausingConn) Write(p []byte) (int, error) {
	if len(p) <= smallBuffer {
		return c.Conn.Write(p)
	}
	n, _ := c.Conn.Write(p[:smallBuffer]) // the next write also fails
	time.Sleep(2 * bulkPause)
	more, err := c.Conn.Write(p[n:])
	return n + more, err
}
