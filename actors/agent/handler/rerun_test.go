//go:build linux

package handler

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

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
	path := filepath.Join(t.TempDir(), "token")
	t.Setenv(api.HTTPTokenFileEnvName, path)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	a, j, other := newAgent(t), newJournal(t), newJournal(t)
	withToken := other.watch("echo $CONSUL_INDEX")
	withToken.Query["token"] = "its own"
	_, logs := start(t, a, j.watch("echo $CONSUL_INDEX"), withToken)
	other.await(t, "7")
	if !realtime.Poll(time.Millisecond, 30*time.Second, func() bool { return logs.FilterMessageSnippet("waiting for its token").Len() > 0 }) {
		t.Fatal("the watch does not wait")
	}
	a.put("two")
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	j.await(t, "8")
}
