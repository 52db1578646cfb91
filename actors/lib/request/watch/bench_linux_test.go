package watch_test

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// BenchmarkWrite changes a node that has an instance of each of 200 services. 5,000 watchers with 200 tokens watch these services
// under default deny. It measures wall and CPU time until all have the change.
func BenchmarkWrite(b *testing.B) {
	const services, instances, watchers, tokens = 200, 20, 5000, 200
	for name, policies := range map[string]int{"one policy": 1, "a policy for each token": tokens} {
		for _, client := range []bool{false, true} {
			who := map[bool]string{false: "server", true: "client agent"}[client]
			b.Run(who+", "+name, func(b *testing.B) {
				store, index := state.NewStore(), uint64(1)
				write := func(do func(tx *state.Tx) error) {
					index++
					if err := store.Update(index, time.Time{}, do); err != nil {
						b.Fatal(err)
					}
				}
				for n := range instances {
					write(func(tx *state.Tx) error {
						for s := range services {
							req := &wire.RegisterRequest{Datacenter: "dc1", Node: fmt.Sprint("n", n), Address: "10.0.0.1", Service: &wire.NodeService{ID: fmt.Sprint("s", s), Service: fmt.Sprint("s", s), Port: 80}}
							if err := tx.EnsureRegistration(req); err != nil {
								return err
							}
						}
						return nil
					})
				}
				status := &messages.Published[messages.RaftStatus]{}
				status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "a"})
				ctx, stop := context.WithCancel(b.Context())
				defer stop()
				inv := dispatch.New(dispatch.Config{
					Datacenter: "dc1", Client: client, View: store.View, Status: status, Rights: grants(tokens, policies),
					Follow: func(q *querycache.Query) { go q.Follow(ctx) },
				})
				m := watch.New(inv)
				var all sync.WaitGroup
				all.Add(watchers)
				for w := range watchers {
					args := &wire.ServiceSpecificRequest{Datacenter: "dc1", ServiceName: fmt.Sprint("s", w%services)}
					watch.Read(ctx, m, acl.Token(fmt.Sprint((w+w/services)%tokens)), endpoint.HealthServiceNodes, args, func(u watch.Update[wire.IndexedCheckServiceNodes]) {
						if u.Err != nil || len(u.Reply.Nodes) != instances {
							b.Error("the watcher was told", u)
						}
						all.Done()
					})
				}
				all.Wait()
				began := processorTime()
				for b.Loop() {
					all.Add(watchers)
					write(func(tx *state.Tx) error {
						return tx.EnsureNode(&wire.Node{Datacenter: "dc1", Node: "n0", Address: fmt.Sprint("10.0.1.", index%200)})
					})
					all.Wait()
				}
				b.ReportMetric(float64(processorTime()-began)/float64(b.N)/1e6, "cpu-ms/op")
			})
		}
	}
}

// grants gives each token one of several policies, which allow the same.
func grants(tokens, policies int) func(acl.Caller) acl.Rights {
	all := map[string]*acl.Grant{}
	compiled := make([]acl.Rights, policies)
	for i := range compiled {
		rules := acl.ParseStored(`service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`)
		compiled[i] = acl.Compile([]acl.NamedPolicy{{Name: fmt.Sprint("p", i), Policy: rules}}, acl.Options{}).Rights()
	}
	for i := range tokens {
		all[fmt.Sprint(i)] = &acl.Grant{Rights: compiled[i%policies], Accessor: fmt.Sprint(i)}
	}
	return func(c acl.Caller) acl.Rights {
		secret, _ := c.Secret()
		return all[secret]
	}
}

func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it cannot fail for the process itself
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
