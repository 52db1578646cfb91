package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// freshness makes -wait count only results from after the command's start. A passing check qualifies once its agent reports such a result,
// once it has recovered, or once it has kept passing for as long as it needs to detect a failure.
type freshness struct {
	start    time.Time
	required int // 0: all instances

	lastRead  time.Time
	passedFor map[checkKey]time.Duration // without interruption, up to the last read
	failed    map[checkKey]bool          // at any read
	estimated bool                       // a TTL check counts although its TTL is unknown
}

type checkKey struct{ node, id string }

// observe records a read that began at the time asked. It returns why too few instances have fresh results, or "".
func (f *freshness) observe(h healthReport, asked time.Time) (reason string) {
	previous, credit := f.passedFor, min(asked.Sub(f.lastRead), maxReadCredit)
	f.passedFor, f.lastRead = map[checkKey]time.Duration{}, asked
	if f.failed == nil {
		f.failed = map[checkKey]bool{}
	}
	fresh := 0
	for _, checks := range h.checksByInstance() {
		var waiting string
		for _, c := range checks {
			key := checkKey{c.Node, c.CheckID}
			if c.Status != wire.HealthPassing {
				f.failed[key] = true
				continue
			}
			f.passedFor[key] = 0
			if before, known := previous[key]; known {
				f.passedFor[key] = before + credit
			}
			waiting = cmp.Or(waiting, f.pending(c, h.local[c.CheckID], asked))
		}
		if reason = cmp.Or(reason, waiting); waiting == "" && servicehealth.StateOf(checks) == wire.HealthPassing {
			fresh++
		}
	}
	if f.required > 0 && fresh >= f.required {
		return ""
	}
	return reason
}

// pending returns why a check that passes in the catalog does not count yet, or "". own is the agent's check with the same ID, if any.
func (f *freshness) pending(c *wire.HealthCheck, own *servicehealth.TimedCheck, asked time.Time) string {
	if c.ServiceID == "" { // a node's check does not test a deployment
		return ""
	}
	key, detection := checkKey{c.Node, c.CheckID}, detectionTime(wire.HealthChecks{c}, nil)
	if own != nil && identity.Equal(own.Node, c.Node) {
		if own.Status != wire.HealthPassing {
			f.passedFor[key] = 0
			return fmt.Sprintf("The check %s fails on %s, although the catalog does not show that yet.", c.CheckID, c.Node)
		}
		if own.PassedAgo > 0 && own.PassedAgo <= asked.Sub(f.start) {
			return ""
		}
		detection = max(detection, own.DetectionTime)
	}
	f.estimated = f.estimated || detection == 0 && c.Type == "ttl"
	if detection == 0 || f.failed[key] || f.passedFor[key] >= detection+syncAllowance {
		return ""
	}
	return fmt.Sprintf("The check %s on %s has no result since this command started; that can take %s.", c.CheckID, c.Node, detection+syncAllowance)
}

// checksByInstance returns the checks of each instance, its node and its proxies. Without a service name, all checks form one group.
func (h healthReport) checksByInstance() (all []wire.HealthChecks) {
	if !h.named {
		return []wire.HealthChecks{h.allChecks}
	}
	proxyChecks := map[servicehealth.Key]wire.HealthChecks{}
	for _, p := range h.proxies {
		key := servicehealth.DestinationOf(p)
		proxyChecks[key] = append(proxyChecks[key], p.Checks...)
	}
	for _, n := range h.instances {
		all = append(all, slices.Concat(n.Checks, proxyChecks[servicehealth.KeyOf(n)]))
	}
	return all
}
