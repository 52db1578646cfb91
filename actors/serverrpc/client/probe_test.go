package client

import (
	"errors"
	"io"
	"testing"
	"time"
)

func TestCheckOfSilentServer(t *testing.T) {
	server := newFakeServer(t, func(s *serverStream) { _, _ = io.Copy(io.Discard, s) })
	if err := newPool(t, nil).Check(t.Context(), server.addr(), 50*time.Millisecond, true); !errors.Is(err, errSilent) {
		t.Errorf("got %v, want %v", err, errSilent)
	}
}
