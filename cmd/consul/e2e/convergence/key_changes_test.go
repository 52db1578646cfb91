package convergence

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint/keystest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

// keyCopy is a copy of the keys under data/ that is kept with ?since.
type keyCopy struct {
	mu sync.Mutex
	keystest.Copy
}

// watchKeys keeps one copy for the whole test. It reads small pages from each agent in turn.
func (c *cluster) watchKeys(options string, agents ...*member) *keyCopy {
	copied := new(keyCopy)
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	running.Go(func() {
		for i := 0; c.t.Context().Err() == nil; i++ {
			var page wire.KeyChanges
			err := agents[i%len(agents)].get("kv/data/?recurse&dc=dc1&limit=5&wait=500ms&since="+copied.Cursor+options, &page)
			if err != nil {
				realtime.Sleep(100 * time.Millisecond) // a fault is in progress
				continue
			}
			copied.mu.Lock()
			copied.Apply(page)
			copied.mu.Unlock()
		}
	})
	return copied
}

func compareKeys(source, copied *reader, keys *keyCopy) {
	var listing wire.DirEntries
	source.read("kv/data/?recurse", &listing)
	for _, e := range listing {
		source.add("key", json.RawMessage(toJSON(e)))
	}
	keys.mu.Lock()
	defer keys.mu.Unlock()
	for _, e := range keys.Entries {
		copied.add("key", json.RawMessage(toJSON(e)))
	}
}
