package handover

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"

	"github.com/coreos/go-systemd/v22/activation"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/messages"
)

// Sockets holds the listening sockets of the process. It is safe for concurrent use.
type Sockets struct {
	manager     manager
	predecessor *os.File      // the pipe to the process that is waiting for this one; nil if there is none
	accepting   chan struct{} // closed when this process first owns the sockets
	claimed     chan struct{} // closed when unclaimed is empty

	mu        sync.Mutex
	owner     bool
	open      map[*socket]bool
	unclaimed map[string]*socket // inherited sockets that Listen has not returned, by name
}

// socket is a listening socket.
type socket struct {
	net.Listener
	all    *Sockets
	name   string
	file   *os.File // a duplicate for other processes; nil on Windows
	closed chan struct{}
	lent   bool // a successor has a duplicate; protected by all.mu
}

// Inherit returns the Sockets of this process, with any that systemd or a predecessor has passed to it. Call it once.
func Inherit() *Sockets {
	predecessor := predecessorPipe()
	return newSockets(manager(os.Getenv("NOTIFY_SOCKET")), predecessor, activation.Files(true))
}

func newSockets(m manager, predecessor *os.File, inherited []*os.File) *Sockets {
	s := &Sockets{
		manager: m, predecessor: predecessor, owner: predecessor == nil,
		accepting: make(chan struct{}), claimed: make(chan struct{}), open: map[*socket]bool{}, unclaimed: map[string]*socket{},
	}
	for _, file := range inherited {
		ln, err := net.FileListener(file)
		if err != nil || s.unclaimed[file.Name()] != nil { // not from this package
			_ = file.Close()
			continue
		}
		s.unclaimed[file.Name()] = s.add(file.Name(), ln, file)
	}
	if len(s.unclaimed) == 0 {
		close(s.claimed)
	}
	if s.owner {
		close(s.accepting)
	}
	return s
}

func (s *Sockets) add(name string, ln net.Listener, file *os.File) *socket {
	added := &socket{Listener: ln, all: s, name: name, file: file, closed: make(chan struct{})}
	s.open[added] = true
	return added
}

// nameOf returns a socket's name in LISTEN_FDNAMES, which cannot contain an address. Releases must agree on it.
func nameOf(at messages.Listener, f listener.SocketFile) string {
	return fmt.Sprintf("%s-%.12x", at.Network, sha256.Sum256([]byte(at.Address+" "+f.Mode)))
}

// Listen returns the inherited socket for an address, or binds a new one.
func (s *Sockets) Listen(at messages.Listener, f listener.SocketFile) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := nameOf(at, f)
	if inherited := s.unclaimed[name]; inherited != nil {
		s.claim(name)
		return inherited, nil
	}
	ln, err := listener.Listen(at, f)
	if err != nil {
		return nil, err
	}
	file, err := duplicate(ln)
	if err != nil {
		_ = ln.Close()
		return nil, err
	}
	if unix, ok := ln.(*net.UnixListener); ok {
		unix.SetUnlinkOnClose(false) // release does that
	}
	if s.owner {
		s.manager.store(name, file)
	}
	return s.add(name, ln, file), nil
}

func (s *Sockets) claim(name string) {
	if delete(s.unclaimed, name); len(s.unclaimed) == 0 {
		close(s.claimed)
	}
}

// Claimed returns a channel that is closed when Listen has returned every inherited socket.
func (s *Sockets) Claimed() <-chan struct{} { return s.claimed }

// IsSuccessor reports whether a running process has started this one to take over its sockets.
func (s *Sockets) IsSuccessor() bool { return s.predecessor != nil }

// Ready reports that the process has started. A successor takes over the sockets, and tells its predecessor to stop accepting.
func (s *Sockets) Ready() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manager.notify(fmt.Sprintf("MAINPID=%d\nREADY=1", os.Getpid()), nil)
	if s.predecessor == nil {
		return
	}
	_, _ = s.predecessor.WriteString(readyMessage) // it may have crashed
	_ = s.predecessor.Close()
	s.owner = true
	close(s.accepting)
	for open := range s.open {
		s.manager.store(open.name, open.file) // systemd ignores those that it has
	}
}

// CloseUnclaimed closes the inherited sockets that are not in use, so that their clients are refused instead of waiting.
func (s *Sockets) CloseUnclaimed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, unused := range s.unclaimed {
		s.claim(name)
		_ = unused.close()
	}
}

// Stopping must be called before an orderly exit. Sockets that are closed from now on stay in systemd's store, for the next process.
func (s *Sockets) Stopping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.manager != "" {
		s.owner = false
	}
}

// Close closes all sockets. Unless Stopping was called, it removes them from the store: a process that cannot start must not
// leave ports open that nothing serves.
func (s *Sockets) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for open := range s.open {
		_ = open.close()
	}
}

// Accept implements net.Listener. In a successor, it waits until Ready.
func (l *socket) Accept() (net.Conn, error) {
	select {
	case <-l.all.accepting:
	case <-l.closed:
	}
	return l.Listener.Accept()
}

// Close implements net.Listener.
func (l *socket) Close() error {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	return l.close()
}

func (l *socket) close() error {
	if !l.all.open[l] {
		return net.ErrClosed
	}
	delete(l.all.open, l)
	err := l.Listener.Close()
	close(l.closed)
	if l.all.owner && !l.lent {
		l.release(l.file)
	}
	if l.file != nil {
		err = errors.Join(err, l.file.Close())
	}
	return err
}

// release frees the socket's address in every process. file is an open duplicate.
func (l *socket) release(file *os.File) {
	l.all.manager.remove(l.name)
	stopListening(file) // systemd closes its duplicate only later, and the address may be needed immediately
	if at, ok := l.Addr().(*net.UnixAddr); ok && at.Name != "" && at.Name[0] != '@' {
		_ = os.Remove(at.Name)
	}
}
