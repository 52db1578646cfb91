package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// entriesOf returns entries of term 3 that begin at index 11, with these sizes.
func entriesOf(sizes ...int) (all []*raft.Log) {
	for i, size := range sizes {
		all = append(all, &raft.Log{Index: uint64(11 + i), Term: 3, Data: make([]byte, size)})
	}
	return all
}

// follower answers the messages that its transport receives, and records them as "previous index: indexes, commit index".
func follower(t *testing.T, answer func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)) (address raft.ServerAddress, got func() string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := newStream(l.Addr().String(), nil)
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: s, Logger: hclog.NewNullLogger()})
	var lines []string
	done := make(chan struct{})
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.deliver(conn)
		}
	}()
	go func() {
		defer close(done)
		for {
			select {
			case rpc := <-transport.Consumer():
				req := rpc.Command.(*raft.AppendEntriesRequest)
				line := fmt.Sprintf("%d:", req.PrevLogEntry)
				for _, e := range req.Entries {
					line += fmt.Sprintf(" %d", e.Index)
				}
				lines = append(lines, fmt.Sprintf("%s, %d", line, req.LeaderCommitIndex))
				rpc.Respond(answer(req))
			case <-s.ctx.Done():
				return
			}
		}
	}()
	got = func() string {
		_ = l.Close()
		_ = transport.Close()
		_ = s.Close()
		<-done
		return strings.Join(lines, "; ")
	}
	return raft.ServerAddress(l.Addr().String()), got
}

func TestAppendEntries(t *testing.T) {
	const half = maxAppendBytes / 2
	accepted := func(r *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
		return &raft.AppendEntriesResponse{Term: r.Term, Success: true}
	}
	stores := func(r *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) { return accepted(r), nil }
	from := func(index uint64, term uint64, err error) func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		return func(r *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
			if len(r.Entries) > 0 && r.Entries[0].Index >= index {
				return &raft.AppendEntriesResponse{Term: term}, err
			}
			return accepted(r), nil
		}
	}
	for _, tt := range []struct {
		name    string
		entries []*raft.Log
		answer  func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)
		want    string
		stored  int // entries that remain in the request
		success bool
		term    uint64
		fails   bool
	}{
		{"no_entries", nil, stores, "10:, 12", 0, true, 3, false},
		{"small", entriesOf(1, 2, 3), stores, "10: 11 12 13, 12", 3, true, 3, false},
		{"large", entriesOf(half, half, half, 1, 1), stores, "10: 11 12, 12; 12: 13 14 15, 12", 5, true, 3, false},
		{"larger_than_a_message", entriesOf(3*half, 3*half, 1), stores, "10: 11, 11; 11: 12, 12; 12: 13, 12", 3, true, 3, false},
		{"refused", entriesOf(half, half, half), from(11, 3, nil), "10: 11 12, 12", 3, false, 3, false},
		{"refused_later", entriesOf(half, half, half), from(13, 3, nil), "10: 11 12, 12; 12: 13, 12", 2, true, 3, false},
		{"failed", entriesOf(half, half, half), from(11, 3, errors.New("full")), "10: 11 12, 12", 3, false, 3, true},
		{"failed_later", entriesOf(half, half, half), from(13, 3, errors.New("full")), "10: 11 12, 12; 12: 13, 12", 2, true, 3, false},
		{"newer_term_later", entriesOf(half, half, half), from(13, 4, nil), "10: 11 12, 12; 12: 13, 12", 3, false, 4, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			address, got := follower(t, tt.answer)
			s := newStream("127.0.0.1:1", func(ctx context.Context, address string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			})
			transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: s, Timeout: transportTimeout, Logger: hclog.NewNullLogger()})
			req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 3, Entries: tt.entries, LeaderCommitIndex: 12}
			var resp raft.AppendEntriesResponse
			all := &contacts{suggest: func(string) string { return "" }, byID: map[string]contact{}}
			err := (&electorate{NetworkTransport: transport, node: &node{}, contacts: all}).appendInParts("b", address, req, &resp)
			_ = transport.Close()
			_ = s.Close()
			if got := got(); got != tt.want {
				t.Errorf("the follower got %q, want %q", got, tt.want)
			}
			if (err != nil) != tt.fails || len(req.Entries) != tt.stored || resp.Success != tt.success || resp.Term != tt.term {
				t.Errorf("AppendEntries = %v, %d entries are left, the answer is %+v", err, len(req.Entries), resp)
			}
		})
	}
}

// TestSlowTransfer sends messages over a link that needs longer for them than the library allows.
func TestSlowTransfer(t *testing.T) {
	for _, tt := range []struct {
		name  string
		pause time.Duration // of the reader, before each part and before the answer
		want  error
	}{
		{"slow", transportTimeout - time.Second, nil},
		{"stuck", transportTimeout + time.Second, os.ErrDeadlineExceeded},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				d := &dialled{Conn: near, diskTime: new(atomic.Int64)}
				_ = d.SetDeadline(time.Now().Add(transportTimeout))
				message := bytes.Repeat([]byte("x"), 5*writePart)
				go func() {
					defer far.Close()
					for range 5 {
						time.Sleep(tt.pause)
						if _, err := io.ReadFull(far, make([]byte, writePart)); err != nil {
							return
						}
					}
					time.Sleep(tt.pause)
					_, _ = far.Write([]byte("y"))
				}()
				_, err := d.Write(message)
				if err == nil {
					_, err = d.Read(make([]byte, 1))
				}
				if !errors.Is(err, tt.want) {
					t.Errorf("the transfer ends with %v, want %v", err, tt.want)
				}
				_ = near.Close()
				time.Sleep(tt.pause) // until the reader has noticed
			})
		})
	}
}

// TestStuckLeader checks that a connection may be idle between messages, and that a message must arrive.
func TestStuckLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		defer near.Close()
		r := &incoming{Conn: near, activity: new(activity)}
		go func() {
			for range 2 {
				time.Sleep(time.Hour)
				_, _ = far.Write([]byte("x"))
				time.Sleep(stallTimeout - time.Second)
				_, _ = far.Write([]byte("x"))
				_, _ = far.Read(make([]byte, 1))
			}
			time.Sleep(time.Hour)
			_, _ = far.Write([]byte("x"))
		}()
		b := make([]byte, 1)
		for i := range 2 {
			for range 2 {
				if _, err := r.Read(b); err != nil {
					t.Fatalf("message %d: %v", i, err)
				}
			}
			if _, err := r.Write(b); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := r.Read(b); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a message that does not go on: %v", err)
		}
		failed := time.Now()
		if _, err := r.Read(b); err == nil || time.Since(failed) > 0 {
			t.Errorf("the next read returns %v after %v", err, time.Since(failed))
		}
	})
}

// TestShortenedRequestCommitsOnlyStoredEntries fails if the library does not reread a request after the transport has shortened it.
func TestShortenedRequestCommitsOnlyStoredEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, followers := newLossyCluster(t, &drops)
		leader.leads()
		followers[0].stop()
		followers[1].stop()
		drops.Store(true)
		for _, word := range []string{strings.Repeat("x", maxAppendBytes+1), "acknowledged"} {
			go func() { _ = leader.put(word) }()
			synctest.Wait()
		}
		followers[0].start()
		time.Sleep(5 * time.Second)
		if committed := len(leader.words.get()); committed != 1 {
			t.Errorf("%d entries are committed, but a quorum has stored one", committed)
		}
	})
}
