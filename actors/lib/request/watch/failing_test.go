package watch_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestFailingRead watches a read that fails until a service is registered. The watcher must get the error once, and the service
// immediately.
func TestFailingRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.put("other", "x") // a server without a state would fail for another reason
		var told []string
		args := &wire.ProxyRequest{Datacenter: "dc1", Node: "n", ServiceID: "web"}
		watch.Read(t.Context(), watch.New(s.inv), acl.Agent("test"), endpoint.Proxy, args, func(u watch.Update[wire.ProxyResponse]) {
			if u.Err != nil {
				told = append(told, u.Err.Error())
			} else {
				told = append(told, u.Reply.Service.ID)
			}
		})
		for range 10 {
			s.put("other", "x")
			time.Sleep(time.Minute)
		}
		s.index++
		err := s.store.Load().Update(s.index, time.Time{}, func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{Datacenter: "dc1", Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{ID: "web", Service: "web"}})
		})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(told) != 2 || told[0] != endpoint.ErrNodeNotFound.Error() || told[1] != "web" {
			t.Errorf("the watcher was told %q", told)
		}
	})
}
