// Package defaults holds the ACL and intention defaults that an agent enforces. A server's come from its configuration. A client agent
// inherits the ones that it does not set from the servers, so they can change while it runs.
package defaults

import (
	"time"

	"github.com/actor-consul/consul/messages"
)

// awaitTimeout limits Await. An agent that has reached a server learns the policies within a few round trips.
const awaitTimeout = time.Second

// Current publishes an agent's settings to any number of goroutines. A nil Current has the zero Settings, which allow everything.
type Current struct{ latest messages.Published[version] }

type version struct {
	Settings
	replaced chan struct{}
}

// New returns a Current with initial settings.
func New(s Settings) *Current {
	c := new(Current)
	c.latest.Publish(&version{s, make(chan struct{})})
	return c
}

// Publish replaces the settings. Only their owner calls it.
func (c *Current) Publish(s Settings) {
	if previous := c.latest.Load(); previous.Settings != s {
		c.latest.Publish(&version{s, make(chan struct{})})
		close(previous.replaced)
	}
}

// Load returns the settings.
func (c *Current) Load() Settings {
	s, _ := c.Watch()
	return s
}

// Watch returns the settings, and a channel that is closed when they change.
func (c *Current) Watch() (Settings, <-chan struct{}) {
	if c == nil {
		return Settings{}, nil
	}
	v := c.latest.Load()
	return v.Settings, v.replaced
}

// Await returns the settings, after a short wait if they are pending. A request that has just had a server's response calls it, so
// that it is not denied in the moment before the agent learns that server's policies.
func (c *Current) Await(pending func(Settings) bool) Settings {
	s, replaced := c.Watch()
	if !pending(s) {
		return s
	}
	for timeout := time.After(awaitTimeout); pending(s); s, replaced = c.Watch() {
		select {
		case <-replaced:
		case <-timeout:
			return s
		}
	}
	return s
}
