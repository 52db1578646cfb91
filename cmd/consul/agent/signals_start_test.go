package agent

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestAbandonBlockedStart(t *testing.T) {
	for supervised, want := range map[bool]error{false: errStopped, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			s := &signals{abandon: make(chan os.Signal, 1)}
			s.supervised.Store(supervised)
			s.abandon <- os.Interrupt
			if err := s.abandonBlockedStart(func() error { time.Sleep(time.Minute); return nil }); !errors.Is(err, want) {
				t.Errorf("supervised=%t: got %v, want %v", supervised, err, want)
			}
			time.Sleep(time.Minute)
		})
	}
}
