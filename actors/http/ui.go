package http

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/http/ui"
)

// uiRoutes returns the routes of the web interface.
func (a *api) uiRoutes() []route {
	cfg := a.cfg.UI
	if cfg.Path == "" {
		return nil
	}
	var h http.Handler
	if cfg.Dir != "" {
		if _, err := os.Stat(cfg.Dir); err != nil {
			a.log.Error("cannot serve the web interface; check ui_config.dir", zap.Error(err))
		}
		h = http.StripPrefix(strings.TrimSuffix(cfg.Path, "/"), http.FileServer(ownFiles{http.Dir(cfg.Dir)}))
	} else {
		h = a.builtInUI()
	}
	page := handleWith(h)
	home := func(*request) (*answer, error) {
		// A browser must not remember this for ever: the path is a setting.
		return &answer{status: http.StatusMovedPermanently, header: http.Header{"Location": {cfg.Path}, "Cache-Control": {"no-store"}}}, nil
	}
	all := []route{at(cfg.Path, get(page).needing(anyone), head(page).needing(anyone), post(page).needing(anyone))}
	// The agent answers the form for a leave when it has left. The drain must not wait for that.
	all = append(all, at(cfg.Path+a.cfg.Facts.Datacenter+"/"+ui.LeavePath, get(page).needing(anyone), head(page).needing(anyone), longLived(post(page)).needing(anyone)))
	for _, path := range []string{"/", strings.TrimSuffix(cfg.Path, "/")} {
		if path != cfg.Path && path != "" {
			all = append(all, at(path, get(home).needing(anyone), head(home).needing(anyone)))
		}
	}
	for i := range all {
		all[i].noAPIHeaders, all[i].ownWrites = true, true
	}
	return all
}

// builtInUI returns the web interface. It has a variant with logins and one without, because a client agent follows its servers.
func (a *api) builtInUI() http.Handler {
	cfg := a.cfg.UI
	variant := func(acls bool) func() http.Handler {
		return sync.OnceValue(func() http.Handler {
			return ui.New(ui.Config{
				API: a, Path: cfg.Path, Datacenter: a.cfg.Facts.Datacenter, ACLs: acls, ReadOnly: cfg.ReadOnly, Secret: a.uiSecret, Dashboards: cfg.Dashboards, MaxValue: a.cfg.Limits.KVMaxValueSize,
				MaxForm: a.maxForm(), Secure: a.isSecure(), PrimaryDatacenter: a.cfg.Invoker.PrimaryDatacenter, LeavePlan: a.cfg.LeavePlan, ParseHCL: a.cfg.ParseHCL,
			})
		})
	}
	byACLs := map[bool]func() http.Handler{false: variant(false), true: variant(true)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { byACLs[a.cfg.Defaults.Load().ACLs]().ServeHTTP(w, r) })
}

func (a *api) isSecure() bool { return a.cfg.Credentials != nil && a.cfg.Credentials.Load() != nil }

// uiSecret returns the secret for the web interface's cookies. The servers of a secure cluster use the agent CA's key, so that they accept
// each other's logins. Only servers have that key, and they store every ACL token anyway. Removing a server rotates it, which ends all logins.
func (a *api) uiSecret() []byte {
	if a.isSecure() && a.cfg.Facts.Server {
		return []byte(a.cfg.Credentials.Load().CAKey)
	}
	return a.cfg.UI.Secret
}

// ownFiles are the files of UIConfig.Dir. All other paths are pages of an application in index.html, as in
// Consul.
type ownFiles struct{ http.FileSystem }

// Open implements http.FileSystem.
func (f ownFiles) Open(name string) (http.File, error) {
	file, err := f.FileSystem.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return f.FileSystem.Open("/index.html")
	}
	return file, err
}
