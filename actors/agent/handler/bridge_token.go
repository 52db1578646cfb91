package handler

import (
	"context"
	"os"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// tokenAttempts is the number of reads after which a wait for a token becomes an error.
const tokenAttempts = 30

// lacksACLs reports whether the agent is known to need no token.
func (r *run) lacksACLs(cfg *Config) bool {
	client, err := cfg.Client("", "")
	if err != nil {
		return false
	}
	disabled, _ := watchplan.ACLsDisabled(r.ctx, client) // the listener may be restarting
	return disabled
}

// awaitToken waits until the watch has its token, or the run is stopped. Without the token, ACLs would silently filter the results.
// While ACLs are disabled, it reports the token as missing instead of waiting.
func (r *run) awaitToken(plan *watchplan.Plan, cfg *Config, log *zap.Logger) (token string, missing bool) {
	token, err := tokenOf(plan)
	if err == nil || os.Getenv(api.HTTPTokenEnvName) != "" {
		return token, false
	}
	attempt, disabled := 0, func() (bool, error) { return r.lacksACLs(cfg), nil }
	token, _ = watchplan.AwaitToken(r.ctx, os.Getenv(api.HTTPTokenFileEnvName), disabled, func(reason error) { // it fails only if the run is stopped
		switch attempt {
		case 0:
			r.named(log).Info("a watch is waiting for its token file", zap.Error(reason))
		case tokenAttempts:
			r.named(log).Error("a watch cannot start without its token; write it to the file, or unset "+api.HTTPTokenFileEnvName, zap.Error(reason))
		}
		attempt++
	})
	return token, token == ""
}

// tokenOf returns a watch's own token, or else the one in CONSUL_HTTP_TOKEN_FILE.
func tokenOf(plan *watchplan.Plan) (string, error) {
	path := os.Getenv(api.HTTPTokenFileEnvName)
	if plan.Token != "" || path == "" {
		return plan.Token, nil
	}
	return watchplan.ReadToken(path)
}

// stopWhenTokenMatters stops a plan that lacks its token once the token is written, or ACLs are enabled. The plan then discards the
// result that they may have filtered.
func (r *run) stopWhenTokenMatters(ctx context.Context, plan *watchplan.Plan, cfg *Config) {
	watcher := plan.Watcher
	plan.Watcher = func(p *watch.Plan) (watch.BlockingParamVal, any, error) {
		position, result, err := watcher(p)
		if !r.lacksACLs(cfg) {
			p.Stop()
		}
		return position, result, err
	}
	go func() {
		for wallclock.Pause(ctx, watchplan.TokenInterval) {
			if _, err := tokenOf(plan); err == nil {
				plan.Stop()
			}
		}
	}()
}
