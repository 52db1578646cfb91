package backup

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// The names of the checks are those of Consul Enterprise, for alerts that people have.
const (
	aliveCheck  = "Consul Snapshot Agent Alive"
	savingCheck = "Consul Snapshot Agent Saving Snapshots"
)

const (
	snapshotTTL       = 30 * time.Second // a check without news becomes critical after it
	snapshotHeartbeat = 10 * time.Second
)

// checkState is the status and the output of a check.
type checkState struct{ status, output string }

// snapshotHealth has the states of the checks. The second check exists on the snapshot agent that leads, from its first
// result on, and on the others while it is critical.
type snapshotHealth struct {
	alive  checkState
	saving *checkState

	leads     bool
	saved     time.Time // of the latest archive in this snapshot agent's storage
	exhausted time.Time // of the last failure, once -max-failures is reached
	lock      lockFailure
}

// snapshotService keeps the snapshot agent registered as a service of its Consul agent, and the checks up to date.
type snapshotService struct {
	agent           *api.Client
	log             hclog.Logger
	name, id        string
	deregisterAfter time.Duration
	age             backupAge
	news            chan snapshotHealth // holds at most one; report replaces it
}

// report sets the states of the checks. Only one goroutine may call it.
func (s *snapshotService) report(h snapshotHealth) {
	if s == nil {
		return
	}
	select {
	case <-s.news: // outdated
	default:
	}
	s.news <- h
}

// run registers the service with the first report, and deregisters it when ctx ends.
func (s *snapshotService) run(ctx context.Context) {
	beat := time.NewTicker(snapshotHeartbeat)
	defer beat.Stop()
	var reported, health snapshotHealth
	registered, failing := false, false
	for {
		select {
		case reported = <-s.news:
			registered = false
		case <-beat.C:
		case <-ctx.Done():
			s.deregister()
			return
		}
		s.age.refresh(ctx, reported, time.Now())
		hadSaving := health.saving != nil
		health = s.age.judge(reported, time.Now())
		registered = registered && hadSaving == (health.saving != nil)
		if registered && s.update(ctx, health) == nil {
			continue
		}
		// The Consul agent may have lost the service in a restart.
		err := s.register(ctx, health)
		if err == nil {
			err = s.update(ctx, health)
		}
		registered = err == nil
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Warn("Failed to register the service; retrying", "service", s.name, "error", err)
		}
		failing = err != nil
	}
}

func (s *snapshotService) checks(h snapshotHealth) api.AgentServiceChecks {
	check := func(id, name string, state checkState) *api.AgentServiceCheck {
		return &api.AgentServiceCheck{CheckID: s.id + ":" + id, Name: name, TTL: snapshotTTL.String(), Status: state.status}
	}
	alive := check("alive", aliveCheck, h.alive)
	if s.deregisterAfter > 0 {
		alive.DeregisterCriticalServiceAfter = s.deregisterAfter.String()
	}
	checks := api.AgentServiceChecks{alive}
	if h.saving != nil {
		checks = append(checks, check("saving", savingCheck, *h.saving))
	}
	return checks
}

func (s *snapshotService) register(ctx context.Context, h snapshotHealth) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotHeartbeat)
	defer cancel()
	service := &api.AgentServiceRegistration{ID: s.id, Name: s.name, Checks: s.checks(h)}
	return s.agent.Agent().ServiceRegisterOpts(service, api.ServiceRegisterOpts{ReplaceExistingChecks: true}.WithContext(ctx))
}

// update renews the checks.
func (s *snapshotService) update(ctx context.Context, h snapshotHealth) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotHeartbeat)
	defer cancel()
	options := (&api.QueryOptions{}).WithContext(ctx)
	err := s.agent.Agent().UpdateTTLOpts(s.id+":alive", h.alive.output, h.alive.status, options)
	if err == nil && h.saving != nil {
		err = s.agent.Agent().UpdateTTLOpts(s.id+":saving", h.saving.output, h.saving.status, options)
	}
	return err
}

func (s *snapshotService) deregister() {
	ctx, cancel := context.WithTimeout(context.Background(), cli.CleanupTimeout)
	defer cancel()
	if err := s.agent.Agent().ServiceDeregisterOpts(s.id, (&api.QueryOptions{}).WithContext(ctx)); err != nil {
		s.log.Warn("Failed to deregister the service; run: consul services deregister -id="+s.id, "error", err)
	}
}
