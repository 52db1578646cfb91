package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Contact
		if age := c.Age(); age != 0 {
			t.Errorf("before the first request: %s", age)
		}
		c.Lost(time.Now().Add(-7 * time.Second))
		time.Sleep(time.Minute)
		c.Lost(time.Now()) // still
		if age := c.Age(); age != time.Minute+7*time.Second {
			t.Errorf("after a minute without a server: %s", age)
		}
		c.Current()
		if age := c.Age(); age != 0 {
			t.Errorf("with a server again: %s", age)
		}
	})
}
