//go:build linux

package handler

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

func TestFailedHandlerRunsAgain(t *testing.T) {
	tier.Long(t)
	a, j := newAgent(t), newJournal(t)
	start(t, a, j.watch(`echo $CONSUL_INDEX; [ -e "$0.tried" ] || { touch "$0.tried"; exit 1; }`))
	j.await(t, "7 7")
	a.put("two")
	j.await(t, "7 7 8")
}

func TestWatchWaitsForItsTokenFile(t *testing.T) {
	path := emptyTokenFile(t)
	a, j, other := newAgent(t), newJournal(t), newJournal(t)
	withToken := other.watch("echo $CONSUL_INDEX")
	withToken.Query["token"] = "its own"
	_, logs := start(t, a, j.watch("echo $CONSUL_INDEX"), withToken)
	other.await(t, "7")
	awaitWaiting(t, logs)
	a.put("two")
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	j.await(t, "8")
}

// A running client agent can inherit acl.enabled from its servers.
func TestWatchWaitsForItsTokenOnceACLsAreEnabled(t *testing.T) {
	for _, response := range []string{"filtered", "denied"} {
		t.Run(response, func(t *testing.T) {
			path := emptyTokenFile(t)
			a, j := newAgent(t), newJournal(t)
			a.aclsDisabled.Store(true)
			_, logs := start(t, a, j.watch("echo $CONSUL_INDEX"))
			j.await(t, "7")
			a.put("two")
			j.await(t, "7 8")

			a.aclsDisabled.Store(false)
			a.put(response)
			awaitWaiting(t, logs)
			a.put("four")
			if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
				t.Fatal(err)
			}
			j.await(t, "7 8 10")
		})
	}
}

func emptyTokenFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "token")
	t.Setenv(api.HTTPTokenFileEnvName, path)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func awaitWaiting(t *testing.T, logs *observer.ObservedLogs) {
	t.Helper()
	if !realtime.Poll(time.Millisecond, 30*time.Second, func() bool { return logs.FilterMessageSnippet("waiting for its token").Len() > 0 }) {
		t.Fatal("the watch does not wait")
	}
}

func TestBlockedWatchPicksUpItsToken(t *testing.T) {
	path := emptyTokenFile(t)
	a, j := newAgent(t), newJournal(t)
	a.aclsDisabled.Store(true)
	start(t, a, j.watch("echo $CONSUL_INDEX"))
	j.await(t, "7")
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !realtime.Poll(time.Millisecond, 30*time.Second, a.gotToken.Load) {
		t.Error("the watch has not repeated its query with the token")
	}
}
