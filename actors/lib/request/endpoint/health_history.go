package endpoint

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// HealthHistory returns the health of a service and of its instances in the last hour. Without the name of a service, it returns that
// of all services that have changed, and does not block. Instances that the caller may not read do not count. Consul has no such
// method.
var HealthHistory = Read[wire.ServiceSpecificRequest, wire.IndexedHealthHistory]{"Health.History", AnyDC, healthHistory}

func healthHistory(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedHealthHistory) error {
	h, wanted := &reply.History, identity.Fold(args.ServiceName)
	since, all := env.View.InstanceChanges()
	h.Start = env.Now.UTC().Truncate(time.Minute).Add(-(wire.HourMinutes - 1) * time.Minute)
	h.Unknown = min(max(int(cmp.Or(since, env.Now).Sub(h.Start)/time.Minute), 0), wire.HourMinutes-1)
	byService := map[string][]wire.InstanceChange{}
	for _, c := range all {
		if c.Time.Before(h.Start) {
			break
		}
		if name := identity.Fold(c.Service); (wanted == "" || name == wanted) && env.allows(acl.NodeRead(c.Node)) && env.allows(acl.ServiceRead(c.Service)) {
			byService[name] = append(byService[name], c)
		}
	}
	if wanted == "" {
		reply.Index = env.View.HealthIndex()
		for _, name := range slices.Sorted(maps.Keys(byService)) {
			changes := byService[name]
			_, instances := env.View.CheckServiceNodes(nil, name)
			h.Services = append(h.Services, wire.HealthHour{Service: changes[0].Service, Minutes: minutes(h, countOf(env, instances), changes)})
		}
		return nil
	}
	var instances wire.CheckServiceNodes
	reply.Index, instances = env.View.CheckServiceNodes(env.Watch, args.ServiceName)
	h.Changes = byService[wanted]
	h.Services = []wire.HealthHour{{Service: args.ServiceName, Minutes: minutes(h, countOf(env, instances), h.Changes)}}
	h.Instances = instanceHours(h)
	return nil
}

// instanceHours returns the hours of the instances that have changed, the one with the last change first.
func instanceHours(h *wire.HealthHistory) (all []wire.HealthHour) {
	byInstance := map[wire.HealthHour][]wire.InstanceChange{}
	for _, c := range h.Changes {
		id := wire.HealthHour{Service: c.Service, Node: c.Node, ServiceID: c.ServiceID}
		if byInstance[id] == nil {
			all = append(all, id)
		}
		byInstance[id] = append(byInstance[id], c)
	}
	for i, id := range all {
		changes := byInstance[id]
		all[i].Minutes = minutes(h, statusCount{changes[0].To: 1}, changes)
	}
	return all
}

// statusCount counts instances by their status. The status "" is that of instances that are not registered.
type statusCount map[string]int

func countOf(env *Env, instances wire.CheckServiceNodes) statusCount {
	count := statusCount{}
	for i := range instances {
		if canReadInstance(env.rights(), instances[i]) {
			status, _ := state.StatusOf(&instances[i])
			count[status]++
		}
	}
	return count
}

// minuteLetters are the states of a minute, the worst last.
var minuteLetters = []byte{wire.MinuteAbsent, wire.MinutePassing, wire.MinuteWarning, wire.MinuteCritical}

// level returns a place in minuteLetters.
func (c statusCount) level() int {
	passing, warning, critical := c[wire.HealthPassing], c[wire.HealthWarning], c[wire.HealthCritical]
	switch {
	case passing+warning+critical <= 0:
		return 0
	case warning+critical <= 0:
		return 1
	case passing+warning > 0:
		return 2
	default:
		return 3
	}
}

// minutes returns the letters of the hour. It begins with the present, and undoes the changes, which are the newest first.
func minutes(h *wire.HealthHistory, count statusCount, changes []wire.InstanceChange) string {
	letters := slices.Repeat([]byte{wire.MinuteUnknown}, wire.HourMinutes)
	for i, level := wire.HourMinutes-1, count.level(); i >= h.Unknown; i-- {
		worst, begin := level, h.Start.Add(time.Duration(i)*time.Minute)
		for ; len(changes) > 0 && !changes[0].Time.Before(begin); changes = changes[1:] {
			count[changes[0].To]--
			count[changes[0].From]++
			level = count.level()
			worst = max(worst, level)
		}
		letters[i] = minuteLetters[worst]
	}
	return string(letters)
}
