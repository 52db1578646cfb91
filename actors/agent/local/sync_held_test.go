package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// restartPassing restarts an agent whose probe and alias of it have passed. The probe's timeout is one minute.
func restartPassing(t *testing.T, options ...func(*Config)) *stage {
	c, dir := newCatalog(), t.TempDir()
	persisted := func(cfg *Config) { cfg.DataDir = dir }
	s := newStageOn(t, c, persisted)
	probe, alias := ttlCheck("probe", "a"), ttlCheck("alias", "b")
	probe.Check.Type, probe.Run = "tcp", &wire.CheckType{TCP: "127.0.0.1:1", Interval: time.Hour, Timeout: time.Minute}
	alias.Check.Type, alias.Run = "alias", &wire.CheckType{AliasService: "a"}
	must(t, s, web("a", probe))
	must(t, s, web("b", alias))
	must(t, s, result("probe", wire.HealthPassing, ""))
	must(t, s, result("alias", wire.HealthPassing, ""))
	synctest.Wait()
	s.stop()
	s = newStageOn(t, c, append(options, persisted, func(cfg *Config) { cfg.Restarted = true })...)
	must(t, s, result("alias", wire.HealthCritical, "the probe is critical"))
	return s
}

func (s *stage) wantBoth(t *testing.T, after time.Duration, status string) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if probe, alias := s.check("probe").Status, s.check("alias").Status; probe != status || alias != status {
		t.Errorf("after %v, the probe is %s and its alias %s, want %s", after, probe, alias, status)
	}
}

// hidesServices is the option for an agent token without service:read.
func hidesServices(cfg *Config) {
	read := cfg.Read
	cfg.HidesServices = func() bool { return true }
	cfg.Read = func(ctx context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
		node, _, err := read(ctx)
		return &wire.NodeServices{Node: node.Node}, nil, err
	}
}

// If the agent token reads all services, as in a secure cluster, a service that the catalog lacks is new.
func TestNewServiceDoesNotWaitAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := restartPassing(t, func(cfg *Config) {
			read := cfg.Read
			cfg.HidesServices = func() bool { return false }
			cfg.Read = func(ctx context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
				node, _, err := read(ctx)
				return &wire.NodeServices{Node: node.Node}, nil, err
			}
		})
		s.wantBoth(t, time.Second, wire.HealthCritical)
	})
}

func TestRestartKeepsStatusUntilFirstResult(t *testing.T) {
	for name, option := range map[string]func(*Config){"visible": func(*Config) {}, "hidden": hidesServices} {
		run := func(scenario string, test func(*testing.T, *stage)) {
			t.Run(name+"_"+scenario, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, restartPassing(t, option)) })
			})
		}
		run("passes_slowly", func(t *testing.T, s *stage) {
			s.wantBoth(t, 50*time.Second, wire.HealthPassing)
			if tag := s.shared.delivery.tag; tag != "" {
				t.Errorf("a slow probe leaves the health tag at %q", tag)
			}
			must(t, s, result("probe", wire.HealthPassing, "slow"))
			s.wantBoth(t, 0, wire.HealthPassing)
			must(t, s, result("alias", wire.HealthPassing, ""))
			s.wantBoth(t, 0, wire.HealthPassing)
			if got := s.check("probe").Output; got != "slow" {
				t.Errorf("the catalog has the output %q", got)
			}
		})
		run("fails_quickly", func(t *testing.T, s *stage) {
			must(t, s, result("probe", wire.HealthCritical, ""))
			s.wantBoth(t, holdTime-time.Second, wire.HealthPassing)
			s.wantBoth(t, 2*time.Second, wire.HealthCritical)
		})
		run("fails_slowly", func(t *testing.T, s *stage) {
			s.wantBoth(t, 20*time.Second, wire.HealthPassing)
			must(t, s, result("probe", wire.HealthCritical, "refused"))
			s.wantBoth(t, 0, wire.HealthCritical)
		})
		run("has_no_result", func(t *testing.T, s *stage) {
			s.wantBoth(t, time.Minute+holdTime+time.Second, wire.HealthCritical)
		})
	}
}
