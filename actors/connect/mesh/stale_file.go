package mesh

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/watch"
	"github.com/actor-consul/consul/messages/lib/durable"
)

// proxiesFile in the data directory lists the local proxies that this agent has configured. Without it, a restarted agent could not
// tell a proxy that fails to reconnect from one that other software runs.
const proxiesFile = "proxies.json"

// savedProxies is the content of proxiesFile, by service ID.
type savedProxies map[string]knownProxy

// loadKnown reads proxiesFile, and starts the goroutine that writes it. The ages start from now.
func (a *meshActor) loadKnown() {
	a.ages.known, a.ages.saves = knownProxies{}, make(watch.Latest[savedProxies], 1)
	if a.cfg.DataDir == "" {
		return
	}
	path, saves, until, log := filepath.Join(a.cfg.DataDir, proxiesFile), a.ages.saves, a.until, a.log
	var saved savedProxies
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the list of proxies; the status will not report one that fails to reconnect", zap.String("file", path), zap.Error(err))
	}
	for id, p := range saved {
		p.confirmed = time.Now()
		a.ages.known[proxyName{ID: id}] = &p
	}
	go func() {
		for {
			select {
			case next := <-saves:
				data, _ := json.Marshal(next) // it contains only strings
				if err := durable.WriteFile(path, data, 0o600); err != nil {
					log.Warn("cannot save the list of proxies", zap.Error(err))
				}
			case <-until.Done():
				return
			}
		}
	}()
}

func (a *meshActor) saveKnown() {
	if !a.ages.unsaved {
		return
	}
	local := savedProxies{}
	for name, p := range a.ages.known {
		if name.Node == "" {
			local[name.ID] = *p
		}
	}
	a.ages.unsaved = false
	a.ages.saves.Put(local)
}
