package histories

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
)

const (
	keyPrefix     = "history/"
	writeInterval = 300 * time.Millisecond
)

// writer writes new keys through all agents in turn, and records the acknowledgements. It is safe for concurrent use.
type writer struct {
	mu        sync.Mutex
	ledger    *model.Ledger
	processes []*process
	written   int
}

// newWriter starts a writer, which runs until the test ends.
func newWriter(t *testing.T) *writer {
	w := &writer{ledger: model.NewLedger()}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		ticker := time.NewTicker(writeInterval)
		defer ticker.Stop()
		for turn := 0; ; turn++ {
			select {
			case <-t.Context().Done():
				return
			case <-ticker.C:
			}
			p := w.pick(turn)
			if p != nil {
				running.Go(func() { _ = w.write(p) }) // the checks decide when a write must succeed
			}
		}
	})
	return w
}

func (w *writer) use(p *process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.processes = append(w.processes, p)
}

// pick returns a running process, or nil.
func (w *writer) pick(turn int) *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.processes = slices.DeleteFunc(w.processes, (*process).Ended)
	if len(w.processes) == 0 {
		return nil
	}
	return w.processes[turn%len(w.processes)]
}

// write creates a key, whose name says which agent it was sent to.
func (w *writer) write(p *process) error {
	w.mu.Lock()
	w.written++
	key, epoch := fmt.Sprintf("%s%04d-%s", keyPrefix, w.written, p.Name), w.ledger.Epoch()
	w.mu.Unlock()
	done, err := call[bool](p, http.MethodPut, "kv/"+key, "")
	if err != nil {
		return err
	}
	if !done {
		return fmt.Errorf("%s: the write of %s returned false", p.Name, key)
	}
	w.withLedger(func(l *model.Ledger) { l.Acknowledge(key, epoch) })
	return nil
}

func (w *writer) withLedger(use func(*model.Ledger)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	use(w.ledger)
}

func (w *writer) acknowledged() (keys model.Keys) {
	w.withLedger(func(l *model.Ledger) { keys = l.Keys() })
	return keys
}

// writtenKeys lists the writer's keys at an agent, in a consistency mode.
func writtenKeys(p *process, mode string) ([]string, error) {
	keys, err := get[[]string](p, "kv/"+keyPrefix+"?keys&"+mode)
	if isNotFound(err) {
		return nil, nil
	}
	return keys, err
}

func isNotFound(err error) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == http.StatusNotFound
}

// lacks returns an error if a list lacks any of the keys.
func lacks(p *process, keys model.Keys, found []string) error {
	missing := keys.Missing(found)
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks %d of %d acknowledged writes, from %s to %s", p.Name, len(missing), len(keys), missing[0], missing[len(missing)-1])
	}
	return nil
}
