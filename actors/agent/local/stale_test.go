package local

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// observers receives what the actor sends to gossip and to its supervisor.
type observers struct {
	probe  *actortest.Probe
	tag    string
	causes []statusrpc.Cause
}

func newObservers(t *testing.T) (*observers, func(*Config)) {
	sys := actortest.System(t)
	o := &observers{probe: actortest.NewProbe(t, sys, "observers")}
	return o, func(c *Config) {
		c.LAN, c.Conditions.Supervisor = o.probe.Address[messages.Gossip](sys), o.probe.Address[messages.Supervisor](sys)
	}
}

func (o *observers) settle() {
	time.Sleep(8 * time.Second)
	synctest.Wait()
	for _, msg := range o.probe.Messages() {
		switch msg := msg.(type) {
		case *messages.SetTags:
			o.tag = msg.Set[healthtag.Name]
		case *statusrpc.SetConditions:
			o.causes = nil
			for _, c := range msg.Conditions {
				o.causes = append(o.causes, c.Cause)
			}
		}
	}
}

func (o *observers) want(t *testing.T, causes ...statusrpc.Cause) {
	t.Helper()
	if o.settle(); !slices.Equal(o.causes, causes) {
		t.Errorf("conditions %v, want %v", o.causes, causes)
	}
}

func TestFailuresCausedByTokensAreNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, observed := newObservers(t)
		s := newStage(t, observed)
		s.setWriteError(func(string) error { return wire.ErrACLNotFound })
		for id, run := range map[string]*wire.CheckType{"app": {TTL: 10 * time.Second}, "sidecar": {AliasService: "app"}, "remote": {AliasNode: "n2"}} {
			r := web(id, messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: id, Name: id}, Run: run})
			r.Token = "own"
			must(t, s, r)
		}
		for _, step := range [][2]string{{"other", wire.HealthCritical}, {"own", wire.HealthPassing}, {"", wire.HealthCritical}} {
			s.local.Tell(&messages.CheckUpdateDenied{ID: "app", Status: wire.HealthPassing, Token: secret.Text(step[0])})
			o.settle()
			for id, want := range map[string]string{"app": step[1], "sidecar": step[1], "remote": wire.HealthPassing} {
				if got := healthtag.Status(o.tag, id); got != want {
					t.Errorf("after an update with the token %q, %s is reported as %s", step[0], id, got)
				}
			}
		}
	})
}

// TestDeniedHeartbeats cuts off and restarts an agent whose service sends updates with a separate token.
func TestDeniedHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		o, observed := newObservers(t)
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir, observed)
		must(t, s, web("app", messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: "c", Name: "c"}, Run: &wire.CheckType{TTL: 20 * time.Second}}))
		must(t, s, &messages.SetCheckStatus{ID: "c", Status: wire.HealthPassing, Expires: time.Now().Add(time.Second), Sender: secret.Digest("app")})
		o.settle()
		s.setWriteError(func(string) error { return wire.ErrNoServers })
		s.setReadError(wire.ErrNoServers)
		deny := func(token secret.Text, want string) {
			s.local.Tell(&messages.CheckUpdateDenied{ID: "c", Status: wire.HealthPassing, Token: token})
			if o.settle(); healthtag.Status(o.tag, "app") != want {
				t.Errorf("after an update with the token %q, the tag is %q, want %s", token.Reveal(), o.tag, want)
			}
		}
		deny("app", wire.HealthPassing)
		s.stop()
		s = newStageOn(t, c, inDir, observed)
		deny("neighbour", wire.HealthPassing)
		_ = mustFail(t, s, &messages.DeregisterService{ID: "app", OverdueCheck: "c"})
		deny("neighbour", wire.HealthCritical)
		deny("", wire.HealthCritical)
		deny("app", wire.HealthPassing)
		time.Sleep(time.Minute)
		must(t, s, &messages.DeregisterService{ID: "app", OverdueCheck: "c"})
	})
}

func TestUndeliveredDeregistrationAndNodeCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, observed := newObservers(t)
		s := newStage(t, observed)
		must(t, s, web("w", ttlCheck("c", "w")))
		if o.settle(); o.tag != "" {
			t.Errorf("a working agent has the tag %q", o.tag)
		}
		s.setWriteError(func(string) error { return wire.ErrNoServers })
		must(t, s, &messages.DeregisterService{ID: "w"})
		must(t, s, registerTTLCheck("", "disk"))
		if o.settle(); healthtag.Status(o.tag, "w") != wire.HealthCritical || healthtag.Status(o.tag, "") != wire.HealthCritical {
			t.Errorf("the tag %q omits the service or the node", o.tag)
		}
		s.crash()
		s.setWriteError(nil)
		if o.settle(); o.tag != "" {
			t.Errorf("the tag %q remains", o.tag)
		}
	})
}

func TestFullHealthTagIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, observed := newObservers(t)
		s := newStage(t, observed)
		for i := range 100 {
			must(t, s, web(strconv.Itoa(i)))
		}
		o.settle()
		s.setWriteError(func(string) error { return wire.ErrNoServers })
		for i := range 50 {
			must(t, s, &messages.DeregisterService{ID: strconv.Itoa(i)})
			if i == 10 {
				o.want(t)
			}
		}
		o.want(t, condition.HealthUnreported)
		s.setWriteError(func(string) error { return nil })
		time.Sleep(2 * time.Minute)
		o.want(t)
	})
}

func TestConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var deleted atomic.Bool
		o, observed := newObservers(t)
		s := newStage(t, observed, func(c *Config) {
			c.SkippedFiles, c.TokenInterval = []string{"web.hcl"}, func() time.Duration { return time.Second }
			c.InspectToken = func(context.Context, string, bool) (aclresolver.Inspection, error) {
				if deleted.Load() {
					return aclresolver.Inspection{}, nil
				}
				return aclresolver.Inspection{Here: new(acl.Authorizer), Created: time.Now().Add(-time.Hour), Expires: time.Now().Add(time.Minute)}, nil
			}
		})
		o.want(t, condition.ServiceFileSkipped)
		must(t, s, &messages.ReplaceDefinitions{})
		o.want(t)
		for cause, err := range map[statusrpc.Cause]error{
			condition.ServiceTokenRejected: wire.ErrPermissionDenied, condition.RegistrationRejected: wire.RemoteError("failed inserting node: reserved"),
		} {
			s.setWriteError(func(string) error { return err })
			must(t, s, web(string(cause)))
			o.want(t, cause)
			s.setWriteError(nil)
			o.settle()
			o.want(t)
		}
		r := web("w")
		r.Token = "t"
		must(t, s, r)
		o.want(t, condition.ServiceTokenExpiring)
		deleted.Store(true)
		o.want(t, condition.ServiceTokenRejected)
		must(t, s, web("w"))
		o.want(t)
	})
}

func TestDamageWithoutACopy(t *testing.T) {
	maintenance := wire.MaintenanceID("w")
	for _, key := range []recordKey{{kindService, "w"}, {kindCheck, maintenance}, {kindCheck, "service:w:2"}, {kindUpdate, "w"}} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			p, _, _ := openPersister(t, dir)
			mustSave(t, p, serviceRecord("w", 1), checkRecord("service:w:2", "w"), record{recordKey: recordKey{kindUpdate, "w"}, update: &configUpdate{ID: "w"}})
			if key.kind == kindService {
				mustSave(t, p, record{recordKey: recordKey{kindCheck, maintenance}, check: wire.MaintenanceCheck("w", "")})
			}
			if err := errors.Join(os.WriteFile(p.path(key), []byte("{}"), 0o600), platform.Remove(p.copyPath(key.kind, p.path(key)))); err != nil {
				t.Fatal(err)
			}
			o, observed := newObservers(t)
			s := newStage(t, observed, func(c *Config) { c.DataDir = dir })
			o.want(t, condition.RegistrationFileDamaged)
			s.stop()
			s = newStage(t, func(c *Config) { c.DataDir = dir })
			must(t, s, web("w"))
			if synctest.Wait(); s.check(maintenance) == nil {
				t.Errorf("without %s, the service is not in maintenance", key)
			}
		})
	}
}

func TestParkedStateEndsWithTheSkippedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		p, _, _ := openPersister(t, dir)
		check := checkRecord("c", "w")
		check.check.ServiceName = "victim"
		mustSave(t, p, check)
		s := newStage(t, func(c *Config) { c.DataDir, c.SkippedFiles = dir, []string{"web.hcl"} })
		neighbour := web("w")
		neighbour.Authorizer = func(p messages.LocalPermission) error {
			return map[string]error{"victim": wire.ErrPermissionDenied}[p.Service]
		}
		_ = mustFail(t, s, neighbour)
		for _, skipped := range [][]string{{"web.hcl"}, nil} {
			must(t, s, &messages.ReplaceDefinitions{SkippedFiles: skipped})
			if kept := exists(p.path(recordKey{kindCheck, "c"})); kept != (skipped != nil) {
				t.Errorf("with the skipped files %v, the check is kept: %v", skipped, kept)
			}
		}
	})
}

func TestPendingUpdateExtendsTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		r := web("app", messages.CheckDefinition{
			Check: &wire.HealthCheck{CheckID: "c", Name: "c", Status: wire.HealthPassing}, Run: &wire.CheckType{TTL: time.Minute},
		})
		r.Token = "own"
		must(t, s, r)
		for update, want := range map[messages.CheckUpdateDenied]bool{
			{ID: "c", Status: wire.HealthPassing, Token: "own", Pending: true}:   true,
			{ID: "c", Status: wire.HealthPassing, Token: "own"}:                  false,
			{ID: "c", Status: wire.HealthPassing, Token: "other", Pending: true}: false,
			{ID: "c", Status: wire.HealthPassing, Pending: true}:                 false,
			{ID: "c", Status: wire.HealthCritical, Token: "own", Pending: true}:  false,
		} {
			s.local.Tell(&update)
			synctest.Wait()
			got := slices.ContainsFunc(s.health.Messages(), func(m any) bool { _, ok := m.(*messages.ExtendTTL); return ok })
			if got != want {
				t.Errorf("%s with the token %q, pending %v: extended is %v", update.Status, update.Token.Reveal(), update.Pending, got)
			}
		}
	})
}
