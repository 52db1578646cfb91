package ask_test

import (
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
)

// TestNewSystem finds actors of many names, and those of the framework. With 32-bit
// integers, the framework alone panics for half of the names.
func TestNewSystem(t *testing.T) {
	sys := ask.NewSystem()
	defer sys.Shutdown()
	for _, name := range []string{"deadletter", "eventstream"} {
		if _, ok := sys.ProcessRegistry.GetLocal(name); !ok {
			t.Errorf("the framework's own process %s is lost", name)
		}
	}
	for i := range 100 {
		name := fmt.Sprint("agent/", i)
		pid, err := sys.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), name)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := sys.ProcessRegistry.GetLocal(name); !ok {
			t.Errorf("%s is not registered", name)
		}
		sys.Root.Stop(pid)
	}
	// On a 64-bit machine the loop above passes with any number of buckets.
	if n := len(sys.ProcessRegistry.LocalPIDs.LocalPIDs); n != 1 {
		t.Errorf("the registry has %d buckets, want 1: any other number fails on 32-bit machines", n)
	}
}
