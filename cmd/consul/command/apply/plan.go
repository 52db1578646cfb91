package apply

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// plan holds the differences between a source and the cluster, and the steps that remove them.
type plan struct {
	*scope
	cluster     *cluster
	differences []difference
	steps       []step
	lastSteps   []step // they may take permissions from the command's own token
	notes       []string
	problems    problems
}

// difference describes one change to the user.
type difference struct {
	sign          cli.Sign
	path, file    string
	before, after string
}

// A step is one write to the cluster. Each is a check-and-set against what was compared.
type step struct {
	writes []write
	// rehearse asks the servers whether they would accept the write, and changes nothing.
	rehearse func(context.Context) error
	run      func(context.Context) error
}

// write is the change to one object that a step makes.
type write struct {
	sign      cli.Sign
	path      string
	temporary bool // a later step writes the object again
}

// change is a difference in one object. was is nil for a new object, and next is nil for a deletion.
type change[T any] struct {
	sign      cli.Sign
	was, next *object[T]
}

func (c change[T]) object() *object[T] { return cmp.Or(c.next, c.was) }
func (c change[T]) write() write       { return write{sign: c.sign, path: c.object().path} }

// signs lists the kinds of changes in the order in which they are made.
var signs = []cli.Sign{cli.Added, cli.Changed, cli.Removed}

// deletionsLast orders changes so that a renamed object is never missing under both names.
func deletionsLast[T any](a, b change[T]) int {
	return slices.Index(signs, a.sign) - slices.Index(signs, b.sign)
}

func writesOf[T any](changes []change[T]) []write {
	writes := make([]write, len(changes))
	for i, c := range changes {
		writes[i] = c.write()
	}
	return writes
}

// compare adds the differences to a plan, and returns them. manages reports whether the source is responsible for an object that only
// the cluster has. show returns an object's text for the user.
func (s *sides[T]) compare(p *plan, manages func(*object[T]) bool, show func(*object[T]) string) (changes []change[T]) {
	now, then := map[string]string{}, map[string]string{}
	for path, o := range s.source.byPath {
		then[path] = o.content
	}
	for path, o := range s.cluster.byPath {
		if _, declared := then[path]; declared || p.prune && manages(o) {
			now[path] = o.content
		}
	}
	for path, sign := range cli.Differences(now, then, strings.Compare) {
		c := change[T]{sign, s.cluster.byPath[path], s.source.byPath[path]}
		if c.next == nil && c.was.kept != "" {
			p.notes = append(p.notes, fmt.Sprintf("Keeping %s: %s", c.was.path, c.was.kept))
			continue
		}
		d := difference{sign: sign, path: c.object().path}
		if c.was != nil {
			d.before = show(c.was)
		}
		if c.next != nil {
			d.after, d.file = show(c.next), c.next.file.name
		}
		p.differences, changes = append(p.differences, d), append(changes, c)
	}
	return changes
}

// compareKind is compare for a kind of objects, all of which the source manages if it has one.
func (s *sides[T]) compareKind(p *plan) []change[T] {
	return s.compare(p, func(o *object[T]) bool { return !s.isEmpty() && p.has(o.path) }, showContent)
}

func showContent[T any](o *object[T]) string { return o.content }

// leaderEnv returns the environment in which the leader's own checks of a write run here. The servers check permissions, and the limits
// that their configuration sets, in the rehearsal.
func leaderEnv(view *state.View) *endpoint.Env {
	return &endpoint.Env{View: view, Rights: acl.Everything, ACL: endpoint.ACLSettings{Enabled: true}, ServiceMaxMeta: math.MaxInt}
}
