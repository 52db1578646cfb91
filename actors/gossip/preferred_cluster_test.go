package gossip

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
)

const sharedKey = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="

// hangUp ends a silent address's connections. Virtual time would stop if a second join waited for Serf's mutex.
func hangUp(silent *memTransport) {
	silent.down.Store(true)
	for range len(silent.streams) {
		(<-silent.streams).Close()
	}
}

// The other cluster is first in the list. It must never learn of the client agent.
func TestClientPrefersStoredCluster(t *testing.T) {
	for _, how := range []string{"retry_join", "join", "command", "source", "later_attempt", "silent_address", "encrypted", "managed_keys", "crash"} {
		t.Run(how, func(t *testing.T) {
			inVirtualTime(t, 5, func(t *testing.T, at []*memTransport) {
				run := func(cfg Config) *agent {
					switch how {
					case "encrypted":
						cfg.EncryptKey = sharedKey
					case "managed_keys":
						cfg.Credentials = new(messages.Published[enroll.Credentials])
						cfg.Credentials.Publish(&enroll.Credentials{GossipKeys: []string{sharedKey}})
					}
					return start(t, cfg)
				}
				a, b := run(serverOn(at[0], "a", "A")), run(serverOn(at[1], "b", "B"))
				cfg, dir := configOn(at[2], "c", "node", at[0]), t.TempDir()
				cfg.DataDir = dir
				c := run(cfg)
				time.Sleep(5 * time.Second)
				if how == "crash" { // the saved peer moves
					c.kill(t)
					a.kill(t)
					a = run(serverOn(at[3], "a", "A"))
				} else {
					c.leave(t)
					c.kill(t)
				}
				time.Sleep(time.Minute)

				cfg = configOn(at[2], "c", "node")
				cfg.DataDir = dir
				list := []string{b.address(), a.address()}
				switch how {
				case "command":
				case "join":
					cfg.Join = list
				case "source":
					cfg.RetryJoin.Sources = []messages.AgentSource{{Find: func(context.Context) ([]string, error) { return list, nil }}}
				case "silent_address":
					cfg.RetryJoin.Addresses = append([]string{at[4].address}, list...)
				default:
					cfg.RetryJoin.Addresses = list
				}
				at[2].down.Store(how == "later_attempt")
				c = run(cfg)
				time.Sleep(100 * time.Millisecond)
				if how == "silent_address" {
					wantPool(t, c, "A", "a c")
					hangUp(at[4])
				}
				at[2].down.Store(false)
				if how == "command" {
					c.actor.Tell(&messages.JoinPool{Addresses: list})
				}
				time.Sleep(time.Minute)
				wantPool(t, c, "A", "a c")
				wantPool(t, a, "A", "a c")
				if got := b.status("c"); got != "" {
					t.Errorf("the other cluster lists the client agent as %s", got)
				}
			})
		})
	}
}

func TestSearchPrefersStoredCluster(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		at[2].down.Store(true)
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		c := start(t, configOn(at[3], "c", "node", at[0], at[1], at[2]))
		time.Sleep(time.Minute)
		a.kill(t)
		at[2].down.Store(false)
		start(t, serverOn(at[2], "successor", "A"))
		time.Sleep(2 * time.Minute)
		wantPool(t, c, "A", "c successor")
		wantPool(t, b, "B", "b")
	})
}

// clientOfA returns the configuration of a client agent that has left the cluster A.
func clientOfA(t *testing.T, on *memTransport, retryJoin ...*memTransport) Config {
	cfg := configOn(on, "c", "node", retryJoin...)
	cfg.DataDir = t.TempDir()
	if err := os.Mkdir(filepath.Dir(cfg.file("cluster")), 0o755); err != nil {
		t.Fatal(err)
	}
	for ext, content := range map[string]string{"snapshot": "leave\n", "cluster": "A"} {
		if err := os.WriteFile(cfg.file(ext), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return cfg
}

// The stored cluster is running, but is not in the list. The first attempt must succeed.
func TestClientMovesDespiteStoredCluster(t *testing.T) {
	for id, want := range map[string]string{"B": "B", "": "A"} {
		for _, second := range []string{"none", "closed", "silent"} {
			t.Run(id+"_"+second, func(t *testing.T) {
				inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
					start(t, serverOn(at[0], "a", "A"))
					start(t, serverOn(at[1], "b", id))
					cfg, wait := clientOfA(t, at[2], at[1], at[3]), 100*time.Millisecond
					switch second {
					case "none":
						cfg.RetryJoin.Addresses = cfg.RetryJoin.Addresses[:1]
					case "closed":
						at[3].down.Store(true)
					case "silent":
						wait += poolReadTimeout
					}
					cfg.RetryMax = 1
					c, conditions := startReporting(t, cfg, "")
					time.Sleep(wait)
					wantPool(t, c, want, "b c")
					hangUp(at[3])
					time.Sleep(15 * time.Second)
					if got := conditions(); got != "" {
						t.Errorf("the client agent reports %s", got)
					}
				})
			})
		}
	}
}

func TestClientThatItsClusterRejectsDoesNotMove(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		namesake := configOn(at[2], "c", "node", at[0])
		namesake.NodeID = "id-x"
		start(t, namesake)
		a.awaitChange(t, messages.Joined, "c")
		cfg := clientOfA(t, at[3], at[1], at[0])
		cfg.RetryMax = 1
		err := actortest.Next[*messages.StartFailed](t, start(t, cfg).parent).Err
		if !strings.Contains(err.Error(), `node name "c" is held`) {
			t.Errorf("err = %v", err)
		}
		wantPool(t, b, "B", "b")
	})
}

// The stored cluster does not encrypt its responses, so the agent can only join the other one.
func TestClientIgnoresUnencryptedStoredCluster(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		b, c := serverOn(at[1], "b", "B"), clientOfA(t, at[2], at[0], at[1])
		b.EncryptKey, c.EncryptKey = sharedKey, sharedKey
		a := serverOn(at[0], "a", "A")
		a.EncryptKey, a.EncryptVerifyOutgoing = sharedKey, false
		start(t, a)
		start(t, b)
		client := start(t, c)
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if got := client.view.Load().Cluster; got != "B" {
			t.Errorf("the client agent is in cluster %q", got)
		}
	})
}
