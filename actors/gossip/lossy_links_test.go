package gossip

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// lossyLinks drops a share of the packets on some links of a memNetwork. Streams suffer as they do with Linux's
// TCP: a lost segment is delayed until its retransmission.
type lossyLinks struct {
	on    cut
	share float64

	mu     sync.Mutex
	random *rand.Rand
}

const (
	// TCP's retransmission timeout starts at initialRTO, and falls to minRTO once a round trip was measured. It doubles with each loss.
	initialRTO, minRTO = time.Second, 200 * time.Millisecond
	// streamLifetime exceeds all of memberlist's timeouts.
	streamLifetime = 20 * time.Second
)

func (n *memNetwork) lose(share float64, on cut, seed uint64) {
	n.lossy.Store(&lossyLinks{on: on, share: share, random: rand.New(rand.NewPCG(seed, 0))})
}

// between reports whether a link is lossy in either direction. l may be nil.
func (l *lossyLinks) between(from, to *memTransport) bool {
	return l != nil && (l.on(from.port, to.port) || l.on(to.port, from.port))
}

// loses decides the fate of one packet. l may be nil.
func (l *lossyLinks) loses(from, to *memTransport) bool {
	if l == nil || !l.on(from.port, to.port) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.Float64() < l.share
}

// dial retransmits a lost SYN or SYN-ACK after 1 s, 3 s, 7 s and so on.
func (l *lossyLinks) dial(from, to *memTransport, timeout time.Duration) (net.Conn, error) {
	took, rto := time.Duration(0), minRTO
	for synArrived := false; took < timeout; took, rto = 2*took+initialRTO, initialRTO {
		synArrived = synArrived || !l.loses(from, to)
		if synArrived && !l.loses(to, from) {
			break
		}
	}
	time.Sleep(min(took, timeout))
	if took >= timeout {
		return nil, os.ErrDeadlineExceeded
	}
	near, nearWire := net.Pipe()
	far, farWire := net.Pipe()
	go l.carry(nearWire, farWire, from, to, rto)
	go l.carry(farWire, nearWire, to, from, rto)
	to.streams <- far
	return near, nil
}

// carry copies one direction of a stream. Each write is one segment.
func (l *lossyLinks) carry(in, out net.Conn, from, to *memTransport, rto time.Duration) {
	defer out.Close()
	deadline := time.Now().Add(streamLifetime)
	_ = out.SetDeadline(deadline)
	for segment := make([]byte, 8<<10); ; {
		n, err := in.Read(segment)
		if err != nil {
			return
		}
		for wait := rto; l.loses(from, to) && time.Now().Before(deadline); wait *= 2 {
			time.Sleep(min(wait, time.Until(deadline)))
		}
		if _, err := out.Write(segment[:n]); err != nil {
			return
		}
	}
}

func TestLossyLinksDelayStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := memTransports(2)
		at[0].net.lose(0.5, func(int, int) bool { return true }, 1)
		connected := map[time.Duration]int{}
		for range 200 {
			began := time.Now()
			near, err := at[0].DialTimeout(at[1].address, 5*time.Second)
			if connected[time.Since(began)]++; err != nil {
				continue
			}
			_, _ = near.Write([]byte("ping"))
			near.Close()
			far := <-at[1].streams
			if got, _ := io.ReadAll(far); string(got) != "ping" && time.Since(began) < streamLifetime {
				t.Errorf("received %q", got)
			}
			far.Close()
		}
		// A quarter of the handshakes lose neither packet.
		if len(connected) != 4 || connected[0] < 35 || connected[0] > 65 || connected[time.Second] == 0 || connected[3*time.Second] == 0 {
			t.Errorf("the dials took %v; want 0, 1 or 3 s, or the timeout", connected)
		}
	})
}
