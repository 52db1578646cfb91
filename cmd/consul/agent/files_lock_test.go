package agent

import (
	"errors"
	"runtime"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/datadir"
)

func TestOnlyAFailedStopKeepsTheLock(t *testing.T) {
	for _, stop := range []error{nil, errors.New("did not stop in time")} {
		rt := &config.Runtime{DataDir: t.TempDir()}
		f, err := openFiles(rt)
		if err != nil {
			t.Fatal(err)
		}
		f.keepLockedAfter(stop)
		f.close()
		runtime.GC()
		next, err := openFiles(rt)
		if errors.Is(err, datadir.ErrInUse) != (stop != nil) {
			t.Errorf("after a stop with the error %v, the next agent gets %v", stop, err)
		}
		if err == nil {
			next.close()
		}
	}
}
