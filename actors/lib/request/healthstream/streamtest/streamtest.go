// Package streamtest is a client of /v1/health/stream for tests. It follows the guide, and shares no code with the agent.
package streamtest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
)

// Event is a server-sent event.
type Event struct{ Type, ID, Data string }

type key struct{ Service, Node, ServiceID string }

// Copy is the result of applying events. The zero value is empty. It is safe for concurrent use.
type Copy struct {
	mu        sync.Mutex
	instances map[key]string
	checksum  uint64
	id        string
	violation error
}

// Apply reads and applies one event. It returns an error if the stream has ended, or if the event violates the protocol.
func (c *Copy) Apply(in *bufio.Reader) (Event, error) {
	fields := map[string]string{}
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return Event{}, err
		}
		if line == "\n" {
			break
		}
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		fields[name] = value
	}
	e := Event{fields["event"], fields["id"], fields["data"]}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.apply(e); err != nil {
		c.violation = fmt.Errorf("event %v: %w", e, err)
	}
	return e, c.violation
}

func (c *Copy) apply(e Event) error {
	switch e.Type {
	case "reset":
		c.instances, c.checksum = map[key]string{}, 0
	case "upsert":
		var n struct {
			Node    struct{ Node string }
			Service struct{ Service, ID string }
		}
		if err := json.Unmarshal([]byte(e.Data), &n); err != nil {
			return err
		}
		k := key{n.Service.Service, n.Node.Node, n.Service.ID}
		c.remove(k)
		c.instances[k], c.checksum = e.Data, c.checksum+xxhash.Sum64String(e.Data)
	case "remove":
		var k key
		if err := json.Unmarshal([]byte(e.Data), &k); err != nil {
			return err
		}
		if !c.remove(k) {
			return fmt.Errorf("the copy does not have %v", k)
		}
	case "end":
		return nil
	}
	if c.id = e.ID; !strings.HasSuffix(e.ID, fmt.Sprintf("-%x", c.checksum)) {
		return fmt.Errorf("the copy's checksum is %x", c.checksum)
	}
	return nil
}

func (c *Copy) remove(k key) bool {
	old, found := c.instances[k]
	if found {
		c.checksum -= xxhash.Sum64String(old)
		delete(c.instances, k)
	}
	return found
}

// LastEventID returns the ID to resume from.
func (c *Copy) LastEventID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id
}

// Instances returns the JSON of each instance, sorted, and any protocol violation so far.
func (c *Copy) Instances() ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.instances)), c.violation
}
