package local

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	catalogstate "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
)

// TestRestoredState checks that registrations which a restored snapshot lacks are
// written at once, not only with the next regular sync.
func TestRestoredState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		must(t, s, web("a", ttlCheck("ac", "")))
		s.want(t, "registered", "a+ac")

		s.mu.Lock()
		s.store = catalogstate.NewStore()
		s.mu.Unlock()
		began := time.Now()
		s.local.Tell(&messages.StateRestored{})
		s.want(t, "after the restore", "node", "a+ac")
		if took := time.Since(began); took > 0 {
			t.Errorf("it took %v", took)
		}
	})
}

// In TestRestoreEndsBackoff, the first write after a long wait for a restore fails, because the snapshot's node still has the name.
func TestRestoreEndsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.setReadError(errors.New("waiting for a restore"))
		s := newStageOn(t, c)
		time.Sleep(time.Minute)
		c.setReadError(nil)
		c.setWriteError(func(string) error { return errors.New("the name is reserved") })
		s.local.Tell(&messages.StateRestored{})
		synctest.Wait()
		c.setWriteError(nil)
		time.Sleep(condition.Lookup(condition.RegistrationRejected).After / 2)
		synctest.Wait()
		if c.node() == nil {
			t.Error("the node is not registered")
		}
	})
}
