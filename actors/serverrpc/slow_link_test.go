package serverrpc

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/serverrpc/frame"
)

// TestSlowLink transfers a request and an answer whose parts take a while each. The whole takes longer than the time limits,
// which are for standing still.
func TestSlowLink(t *testing.T) {
	for name, tt := range map[string]struct {
		pause time.Duration
		want  error
	}{
		"slow":  {writeTimeout - time.Second, nil},
		"stuck": {writeTimeout + time.Second, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				defer near.Close()
				s := (&server{cfg: Config{MaxRequest: 1 << 20}, log: zap.NewNop()}).newCallStream(t.Context(), near, &clientInfo{waits: t.Context()})
				request := encodeRequest(t, 1, "Status.Ping", struct{}{})
				go func() {
					defer far.Close()
					time.Sleep(time.Hour) // a client may be silent between two requests
					for i := range request {
						if _, err := io.WriteString(far, request[i:i+1]); err != nil {
							return
						}
						time.Sleep(tt.pause)
					}
					for range 4 {
						if _, err := io.ReadFull(far, make([]byte, writePart)); err != nil {
							return
						}
						time.Sleep(tt.pause)
					}
				}()
				_, err := s.in.Await()
				s.begun = true
				if err == nil {
					err = s.in.Header(new(frame.RequestHeader))
				}
				if err == nil {
					_, err = s.in.Body()
				}
				if !errors.Is(err, tt.want) {
					t.Errorf("the request ends with %v, want %v", err, tt.want)
				}
				if err := s.write(make([]byte, 4*writePart), nil); !errors.Is(err, tt.want) {
					t.Errorf("the answer ends with %v, want %v", err, tt.want)
				}
				_ = near.Close()
				time.Sleep(tt.pause) // until the other side has noticed
			})
		})
	}
}
