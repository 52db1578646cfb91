package mesh

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

// proxiesFile in the data directory lists the local proxies that this agent has configured. Without it, a restarted agent could not
// tell a proxy that fails to reconnect from one that other software runs.
const proxiesFile = "proxies.json"

// savedProxies is the content of proxiesFile, by service ID.
type savedProxies map[string]knownProxy

const savingProxies = "saving the list of proxies"

// proxiesLoaded carries the content of proxiesFile to the instance that has requested it.
type proxiesLoaded struct {
	instance *meshActor
	saved    savedProxies
}

// loadKnown reads proxiesFile, after the writes of an earlier instance. The actor is then ready.
func (a *meshActor) loadKnown(ctx actor.Context) {
	a.ages.known = knownProxies{}
	if a.cfg.DataDir == "" {
		ctx.Request(ctx.Parent(), &messages.Ready{})
		return
	}
	path, self, log := filepath.Join(a.cfg.DataDir, proxiesFile), mailbox.Self(ctx), a.log
	work.Of(ctx).Queue(savingProxies, func() {
		var saved savedProxies
		data, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(data, &saved)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot read the list of proxies; the status will not report one that fails to reconnect", zap.String("file", path), zap.Error(err))
		}
		self.Tell(&proxiesLoaded{a, saved})
	})
}

// addKnown adds the saved proxies that have not connected yet. Their ages start from now.
func (a *meshActor) addKnown(ctx actor.Context, msg *proxiesLoaded) {
	if msg.instance != a {
		return
	}
	for id, p := range msg.saved {
		if name := (proxyName{ID: id}); a.ages.known[name] == nil {
			p.confirmed = time.Now()
			a.ages.known[name] = &p
		}
	}
	a.ages.saves = work.Of(ctx)
	a.scheduleConfirm(ctx)
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

func (a *meshActor) saveKnown() {
	if !a.ages.unsaved || a.ages.saves == nil {
		return
	}
	local := savedProxies{}
	for name, p := range a.ages.known {
		if name.Node == "" {
			local[name.ID] = *p
		}
	}
	a.ages.unsaved = false
	path, log := filepath.Join(a.cfg.DataDir, proxiesFile), a.log
	a.ages.saves.Latest(savingProxies, func() {
		data, _ := json.Marshal(local) // it contains only strings
		if err := durable.WriteFile(path, data, 0o600); err != nil {
			log.Error("cannot save the list of proxies", zap.Error(err))
		}
	})
}
