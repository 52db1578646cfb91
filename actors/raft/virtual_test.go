package raft

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

// inVirtualTime runs a test whose servers use overPipes. In real time, a leader is replaced if a busy machine delays it by 700 ms.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last request has timed out
		test(t)
	})
}

// pipeHost begins the address of a server without a socket. Virtual time does not advance while a goroutine waits on one.
const pipeHost = "127.0.0.2:"

var pipePorts atomic.Uint32

// overPipes connects a server to the others in memory.
func overPipes(c *Config) {
	c.Advertise = fmt.Sprint(pipeHost, 1+pipePorts.Add(1)%65535)
	c.Dial = func(_ context.Context, address string) (net.Conn, error) {
		s, err := serverAt(address)
		if err != nil {
			return nil, err
		}
		ours, theirs := net.Pipe()
		s.address().Tell(&messages.RaftConnAccepted{Conn: theirs})
		return ours, nil
	}
}

// slowEntry delays the entry "slow". Heartbeats use another connection.
type slowEntry struct {
	net.Conn
	lags  func() bool
	delay time.Duration
}

func (c slowEntry) Write(b []byte) (int, error) {
	if c.lags() && bytes.Contains(b, []byte("slow")) {
		time.Sleep(c.delay)
	}
	return c.Conn.Write(b)
}
