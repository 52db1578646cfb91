package supervisor

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

func TestTreeShowsBusyTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a, err := w.start(child{name: "a", produce: testActor{}.produce})
		if err != nil {
			t.Fatal(err)
		}
		expect := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			tree, err := ask.Do(t.Context(), a.root, &messages.ListActors{Tree: true})
			if err != nil || len(tree) != 2 || tree[1].Parent != tree[0].Name {
				t.Fatalf("the tree is %+v, %v", tree, err)
			}
			if got := fmt.Sprintf("%.2f %q", tree[1].Busy, tree[1].Message); got != want {
				t.Errorf("the actor shows %s, want %s", got, want)
			}
		}
		expect(2500*time.Millisecond, `0.00 ""`)
		w.at("a").Tell(&hang{6 * time.Second})
		expect(2*time.Second, `0.50 "supervisor.hang"`)
		expect(56*time.Second, `0.10 ""`)
		expect(5*time.Second, `0.05 ""`)
		expect(time.Minute, `0.00 ""`)
		a.Stop()
		<-a.Done()
	})
}
