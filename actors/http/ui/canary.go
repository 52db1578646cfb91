package ui

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// byTag and byMeta begin the parameter "by", which says what tells a canary from the stable instances: "tag" or "meta:KEY".
	byTag  = "tag"
	byMeta = "meta:"
	// allOthers is the stable choice that takes every instance outside the canary. All other choices begin with "=".
	allOthers = "others"
)

// canaryView is the form that starts or ends a canary.
type canaryView struct {
	Name     string
	Keep     string       // the subset that remains if the form ends the canary; empty: it starts one
	Keys     []menuEntry  // the metadata keys and "tags"; empty: the instances have neither
	By       string       // the chosen one
	Values   []formOption // the values that instances have for it
	Stable   string
	Canary   string
	Weight   string
	Protocol *protocolNeed
	Plan     *canaryPlan // nil: the user has not asked for a preview
}

// subsetPool holds the registrations that a service's subsets filter.
type subsetPool struct {
	path      string // the API endpoint that lists them
	instances wire.CheckServiceNodes
}

// subsetPool reads a service's proxies, or its own instances if it is behind a terminating gateway.
func (r *pageRequest) subsetPool(service string) (*subsetPool, error) {
	p := &subsetPool{path: "/v1/health/connect/"}
	err := r.read(&p.instances, p.path, service)
	if slices.ContainsFunc(p.instances, func(n wire.CheckServiceNode) bool { return n.Service.Kind == wire.ServiceKindTerminatingGateway }) {
		p = &subsetPool{path: "/v1/health/service/"}
		err = r.read(&p.instances, p.path, service)
	}
	return p, err
}

// values counts the instances with each value, for each value of the parameter "by".
func (p *subsetPool) values() map[string]map[string]int {
	all := map[string]map[string]int{}
	add := func(by, value string) {
		if value == "" {
			return
		}
		if all[by] == nil {
			all[by] = map[string]int{}
		}
		all[by][value]++
	}
	for _, n := range p.instances {
		for key, value := range n.Service.Meta {
			add(byMeta+key, value)
		}
		for _, tag := range slices.Compact(slices.Sorted(slices.Values(n.Service.Tags))) {
			add(byTag, tag)
		}
	}
	return all
}

func canaryPage(r *pageRequest) (any, error) {
	view := &canaryView{Name: r.Part("name"), Keep: r.Param("keep"), Plan: r.canary}
	if view.Keep != "" {
		var err error
		view.Plan, err = r.planCanaryEnd(view.Name, view.Keep)
		return view, err
	}
	pool, err := r.subsetPool(view.Name)
	if err != nil {
		return nil, err
	}
	values := pool.values()
	rank := func(by string) int { // likely choices come first
		if by == byMeta+"version" {
			return -len(values[by]) - 1
		}
		return -min(len(values[by]), 2)
	}
	keys := slices.SortedFunc(maps.Keys(values), func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
	if len(keys) == 0 {
		return view, nil
	}
	now := r.currentCanary(view.Name, values)
	if view.By = r.Typed("by", cmp.Or(r.Param("by"), now.by)); values[view.By] == nil {
		view.By = keys[0]
	}
	for _, by := range keys {
		name, isMeta := strings.CutPrefix(by, byMeta)
		if name = "metadata " + name; !isMeta {
			name = "tags"
		}
		view.Keys = append(view.Keys, menuEntry{name, r.With("by", by), by == view.By})
	}
	counts := values[view.By]
	for _, value := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }) {
		view.Values = append(view.Values, formOption{"=" + value, value + " (" + count(counts[value], "instance") + ")"})
	}
	if now.by != view.By {
		now = canaryChoice{}
	}
	now.complete(view.Values, pool, view.By)
	view.Stable, view.Canary, view.Weight = r.Typed("stable", now.stable), r.Typed("canary", now.canary), r.Typed("weight", now.weight)
	view.Protocol = r.neededProtocol(view.Name)
	return view, nil
}

// startCanary shows the changes that the form asks for, and makes them once the user has confirmed exactly these.
func startCanary(r *pageRequest) (string, error) {
	name := r.Part("name")
	if keep := r.Param("keep"); keep != "" {
		return r.endCanary(name, keep)
	}
	plan, err := r.planCanary(name)
	if err != nil {
		return "", err
	}
	if confirmed := r.http.PostForm.Get("confirm"); confirmed != plan.Digest() {
		r.canary, plan.Outdated = plan, confirmed != ""
		return "", nil
	}
	if err := r.applyChanges(plan.Changes, "The canary was not started"); err != nil {
		return "", err
	}
	r.done("Started the canary: " + plan.split())
	return r.Link("services", name, "routing"), nil
}

// endCanary makes the changes that the page has shown, unless their entries have changed since.
func (r *pageRequest) endCanary(service, keep string) (string, error) {
	plan, err := r.planCanaryEnd(service, keep)
	if err != nil {
		return "", err
	}
	if err := r.checkVersion(plan.Digest(), "The config entries have changed. Check the new preview below.", ""); err != nil {
		return "", err
	}
	if err := r.applyChanges(plan.Changes, "The canary was not ended"); err != nil {
		return "", err
	}
	r.done("Ended the canary: the default subset is " + keep)
	return r.Link("services", service, "routing"), nil
}
