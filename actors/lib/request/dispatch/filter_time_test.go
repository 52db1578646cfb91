package dispatch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

func TestFilterTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gone := errors.New("the client has gone")
		ctx, leave := context.WithCancelCause(t.Context())
		ended := FilterTime(ctx)
		time.Sleep(maxFilterTime - 1)
		if err := ended(); err != nil {
			t.Errorf("err = %v before the time is up", err)
		}
		time.Sleep(time.Nanosecond)
		if err := ended(); !errors.Is(err, endpoint.ErrFilterTime) {
			t.Errorf("err = %v after the time is up", err)
		}
		leave(gone)
		if err := ended(); !errors.Is(err, gone) {
			t.Errorf("err = %v after the client has gone", err)
		}
	})
}
