package ui

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-bexpr/grammar"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// canaryPlan holds the changes that start or end a canary.
type canaryPlan struct {
	Subsets  [2]canarySubset // the stable one, then the canary
	Unused   int             // instances in neither subset
	Outdated bool            // the user has confirmed a different plan

	Traffic   forecast // after all changes
	Unchecked bool     // the user may not read all the entries that the servers check

	// The resolver comes first, because unused subsets change nothing. The splitter comes last, because it needs the other two.
	Changes []*entryChange
}

// canarySubset is one side of a canary.
type canarySubset struct {
	Name, Filter string
	Weight       float32
	Health       *meshHealth
}

// Digest identifies the changes and the versions of the entries that they replace.
func (p *canaryPlan) Digest() string {
	sum := sha256.New()
	for _, c := range p.Changes {
		fmt.Fprintln(sum, c.index, c.Text())
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func (p *canaryPlan) split() string {
	return fmt.Sprintf("%v %% to %s and %v %% to %s", p.Subsets[0].Weight, p.Subsets[0].Name, p.Subsets[1].Weight, p.Subsets[1].Name)
}

func invalidCanary(title, remedy string) *Problem {
	return &Problem{Status: http.StatusBadRequest, Title: title, Text: "Nothing was saved.", Remedy: remedy}
}

// planCanary returns the changes that the submitted form asks for.
func (r *pageRequest) planCanary(service string) (*canaryPlan, error) {
	weight, err := strconv.ParseFloat(strings.TrimSpace(r.http.PostForm.Get("weight")), 64)
	if err != nil || !(weight >= 0 && weight <= 100) {
		return nil, invalidCanary("The canary's weight is not a number from 0 to 100", "")
	}
	plan := new(canaryPlan)
	hundredths := float32(math.Round(weight * 100))
	plan.Subsets[0].Weight, plan.Subsets[1].Weight = (100*100-hundredths)/100, hundredths/100
	if err := r.chooseSubsets(plan, service); err != nil {
		return nil, err
	}
	resolver, err := r.resolverChanges(plan, service)
	if err != nil {
		return nil, err
	}
	splitter, err := r.splitterChange(plan, service)
	if err != nil {
		return nil, err
	}
	protocol, err := r.protocolChanges(service)
	if err != nil {
		return nil, err
	}
	plan.Changes = append(slices.Concat(resolver, protocol), splitter)
	if err := r.checkPlan(plan, service); err != nil {
		return nil, err
	}
	if plan.Traffic.routes != nil && !usesSplitter(plan.Traffic.routes, service) {
		return nil, &Problem{
			Status: http.StatusConflict, Title: "No request would reach the splitter", Text: "The router of " + service + " sends all requests elsewhere. Nothing was saved.",
			Remedy: "Remove the route that matches all requests, or its destination.", Next: &menuEntry{Name: "Edit the router", Link: r.Link("config", api.ServiceRouter, service, "edit")},
		}
	}
	return plan, nil
}

// planCanaryEnd returns the changes that leave one subset with the splitter's traffic. They promote the canary, or undo it.
func (r *pageRequest) planCanaryEnd(service, keep string) (*canaryPlan, error) {
	var stored api.ServiceSplitterConfigEntry
	splitter, err := r.editEntry(api.ServiceSplitter, service, &stored)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(newWeightsForm(&stored).Splits, func(s weightField) bool { return s.Subset == keep }) {
		return nil, &Problem{
			Status: http.StatusConflict, Title: service + " has no canary with the subset " + keep, Text: "It may have ended already.",
			Next: &menuEntry{Name: "Show the routing", Link: r.Link("services", service, "routing")},
		}
	}
	if !isPlainSplit(&stored) {
		return nil, r.entryInTheWay(splitter, "sends traffic to another service or changes headers")
	}
	resolver, err := r.editEntry(api.ServiceResolver, service, nil)
	if err != nil {
		return nil, err
	}
	resolver.Effect = "makes " + keep + " the default subset, so that instances outside it get no traffic by default, including later versions"
	splitter.Effect, splitter.fields = "ends the split of "+newWeightsForm(&stored).String(), nil
	plan := &canaryPlan{Changes: []*entryChange{resolver, splitter}}
	if err := resolver.set("DefaultSubset", keep); err != nil {
		return nil, err
	}
	return plan, r.checkPlan(plan, service)
}

// checkPlan validates a plan as a whole, and adds its effect on the traffic.
func (r *pageRequest) checkPlan(plan *canaryPlan, service string) error {
	after := r.proposedEntries()
	for _, c := range plan.Changes {
		e, err := decodeEntry(c.Kind, c.Name, []byte(c.Text()))
		if err != nil {
			return err
		}
		if c.Deletes() {
			e = nil
		}
		after.with(c.Kind, c.Name, e)
	}
	plan.Traffic = after.forecast(service)
	p := after.conflict(service)
	if plan.Unchecked = after.unknown != nil || r.hidden; p != nil {
		return p
	}
	return nil
}

// chooseSubsets sets the filters of the subsets, and asks the servers for their instances.
func (r *pageRequest) chooseSubsets(plan *canaryPlan, service string) error {
	form := r.http.PostForm
	by, stable, canary := form.Get("by"), strings.TrimPrefix(form.Get("stable"), "="), strings.TrimPrefix(form.Get("canary"), "=")
	pool, err := r.subsetPool(service)
	if err != nil {
		return err
	}
	if form.Get("stable") == form.Get("canary") {
		return invalidCanary("The stable instances and the canary are the same", "Choose two different values.")
	}
	old, next := &plan.Subsets[0], &plan.Subsets[1]
	old.Name, old.Filter = subsetName(stable, "stable"), subsetFilter(by, stable, true)
	next.Name, next.Filter = subsetName(canary, "canary"), subsetFilter(by, canary, true)
	switch {
	case form.Get("stable") == allOthers:
		old.Name, old.Filter = "stable", subsetFilter(by, canary, false)
	case by == byTag && slices.ContainsFunc(pool.instances, func(n wire.CheckServiceNode) bool {
		return slices.Contains(n.Service.Tags, stable) && slices.Contains(n.Service.Tags, canary)
	}):
		old.Filter += " and " + subsetFilter(by, canary, false)
	}
	plan.Unused = len(pool.instances)
	for i, role := range []string{"stable", "canary"} {
		s := &plan.Subsets[i]
		var found wire.CheckServiceNodes
		if err := r.read(&found, pool.path, service, "filter", s.Filter); err != nil {
			return err
		}
		s.Health, plan.Unused = healthOfInstances(service, found, false), max(0, plan.Unused-len(found))
		if len(found) == 0 {
			return invalidCanary("The "+role+" subset would be empty", "No instance matches "+s.Filter+". Choose another value, or register the instances first.")
		}
		if s.Health.down() && s.Weight > 0 {
			return invalidCanary("The "+role+" subset has no healthy instance", "Its requests would fail. Repair its instances and their proxies, or give it no traffic.")
		}
	}
	return nil
}

// filterKey matches the metadata keys that a filter can name after a dot.
var filterKey = lazyregexp.New(`^[a-zA-Z][a-zA-Z0-9_]*$`)

// subsetFilter returns the filter for the instances that have, or lack, a tag or metadata value.
func subsetFilter(by, value string, has bool) string {
	in, equals := " in ", " == "
	if !has {
		in, equals = " not in ", " != "
	}
	switch key, isMeta := strings.CutPrefix(by, byMeta); {
	case !isMeta:
		return filterString(value) + in + "Service.Tags"
	case filterKey().MatchString(key):
		return "Service.Meta." + key + equals + filterString(value)
	default:
		return "Service.Meta[" + filterString(key) + "]" + equals + filterString(value)
	}
}

// filterString quotes a string for a filter. The grammar ends a string at any quote, even after a backslash, and reads "/a" as a
// JSON pointer.
func filterString(text string) string {
	quoted := strconv.Quote(text)
	inner := strings.NewReplacer(`\\`, `\\`, `\"`, `\x22`).Replace(quoted[1 : len(quoted)-1])
	if rest, isPointer := strings.CutPrefix(inner, "/"); isPointer {
		inner = `\x2f` + rest
	}
	return `"` + inner + `"`
}

// sameFilter reports whether two filters differ only in spelling.
func sameFilter(a, b string) bool {
	const maxSteps = 100_000 // parsing nested parentheses takes exponential time
	first, err := grammar.Parse("", []byte(a), grammar.MaxExpressions(maxSteps))
	second, other := grammar.Parse("", []byte(b), grammar.MaxExpressions(maxSteps))
	return err == nil && other == nil && reflect.DeepEqual(first, second)
}

var notInSubsetName = lazyregexp.New(`[^a-z0-9]+`)

// subsetName derives a subset's name, which must be a DNS label, from a tag or metadata value.
func subsetName(value, otherwise string) string {
	const longest = 50 // leaves room for a prefix and a number
	name := notInSubsetName().ReplaceAllString(strings.ToLower(value), "-")
	name = cmp.Or(strings.Trim(name[:min(len(name), longest)], "-"), otherwise)
	if name[0] <= '9' {
		return "v" + name
	}
	return name
}

// resolverChanges returns the change that adds the missing subsets, if any. It reuses a subset with the same filter, and never
// redefines one, because routes may use it.
func (r *pageRequest) resolverChanges(plan *canaryPlan, service string) ([]*entryChange, error) {
	var stored api.ServiceResolverConfigEntry
	c, err := r.editEntry(api.ServiceResolver, service, &stored)
	if err != nil {
		return nil, err
	}
	if stored.Redirect != nil {
		return nil, r.entryInTheWay(c, "redirects its traffic")
	}
	subsets := map[string]json.RawMessage{}
	if len(stored.Subsets) > 0 {
		if err := json.Unmarshal(c.fields["Subsets"], &subsets); err != nil {
			return nil, err
		}
	}
	var added []string
	names := slices.Sorted(maps.Keys(stored.Subsets))
	for i := range plan.Subsets {
		s := &plan.Subsets[i]
		if at := slices.IndexFunc(names, func(name string) bool { return sameFilter(stored.Subsets[name].Filter, s.Filter) }); at >= 0 {
			s.Name = names[at]
			continue
		}
		for base, n := s.Name, 2; subsets[s.Name] != nil; n++ {
			s.Name = base + "-" + strconv.Itoa(n)
		}
		if subsets[s.Name], err = json.Marshal(api.ServiceResolverSubset{Filter: s.Filter}); err != nil {
			return nil, err
		}
		added = append(added, "the subset "+s.Name)
	}
	if len(added) == 0 {
		return nil, nil
	}
	c.Effect = "adds " + strings.Join(added, " and ") + " without moving any traffic"
	return []*entryChange{c}, c.set("Subsets", subsets)
}

// splitterChange returns the change that divides the traffic. It replaces only plain splits between the service's own subsets.
func (r *pageRequest) splitterChange(plan *canaryPlan, service string) (*entryChange, error) {
	var stored api.ServiceSplitterConfigEntry
	c, err := r.editEntry(api.ServiceSplitter, service, &stored)
	if err != nil {
		return nil, err
	}
	if !isPlainSplit(&stored) {
		return nil, r.entryInTheWay(c, "sends traffic to another service or changes headers")
	}
	if c.Effect = "sends " + plan.split(); c.Exists() {
		c.Effect += ", instead of " + newWeightsForm(&stored).String()
	}
	var splits []api.ServiceSplit
	for _, s := range plan.Subsets {
		splits = append(splits, api.ServiceSplit{Weight: s.Weight, ServiceSubset: s.Name})
	}
	return c, c.set("Splits", splits)
}

// isPlainSplit reports whether a splitter keeps the traffic within its service, and changes no headers.
func isPlainSplit(e *api.ServiceSplitterConfigEntry) bool {
	return !slices.ContainsFunc(e.Splits, func(s api.ServiceSplit) bool {
		return cmp.Or(s.Service, e.Name) != e.Name || s.RequestHeaders != nil || s.ResponseHeaders != nil
	})
}

// entryInTheWay explains that a canary would discard an entry's settings.
func (r *pageRequest) entryInTheWay(c *entryChange, does string) *Problem {
	return &Problem{
		Status: http.StatusConflict, Title: "The " + c.Kind + " " + c.Name + " " + does, Text: "This form would discard that. Nothing was saved.",
		Next: &menuEntry{Name: "Edit the entry instead", Link: r.Link("config", c.Kind, c.Name, "edit")},
	}
}
