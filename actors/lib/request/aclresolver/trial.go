package aclresolver

import (
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxTrialObjects is how many objects the log names for each token, resource and access.
	maxTrialObjects = 10
	// maxTrialKinds is how many combinations of token, resource and access the log names. Logins can make
	// any number of tokens.
	maxTrialKinds = 1000
)

// Trial counts and logs what the default policy "deny" would refuse. Any number of goroutines may use it.
type Trial struct {
	log   *zap.Logger
	kinds sync.Map // trialKind → *trialObjects
	count atomic.Int64
}

type trialKind struct {
	accessor string
	resource acl.Resource
	access   acl.Access
}

type trialObjects struct {
	names sync.Map // string → struct{}
	count atomic.Int64
}

// NewTrial returns a Trial that logs to log.
func NewTrial(log *zap.Logger) *Trial { return &Trial{log: log} }

// missing notes that a token lacks a right.
func (t *Trial) missing(accessor string, right acl.Right) {
	metric.TrialRefused.With(string(right.Resource)).Add(1)
	kind := trialKind{accessor, right.Resource, right.Access}
	known, ok := t.kinds.Load(kind)
	if !ok {
		if t.count.Load() >= maxTrialKinds {
			return
		}
		if known, ok = t.kinds.LoadOrStore(kind, new(trialObjects)); !ok {
			t.count.Add(1)
		}
	}
	objects := known.(*trialObjects)
	if objects.count.Load() >= maxTrialObjects {
		return
	}
	right.Name = trialName(right)
	if _, known := objects.names.LoadOrStore(right.Name, struct{}{}); known {
		return
	}
	fields := []zap.Field{zap.String("accessor", accessor), zap.String("right", right.String())}
	if objects.count.Add(1) == maxTrialObjects {
		fields = append(fields, zap.String("further", "further objects of this kind are not logged"))
	}
	t.log.Warn("acl.trial: the default policy \"deny\" would deny this", fields...)
}

// trialName returns what the log says of an object. Keys are grouped by their first folder.
func trialName(r acl.Right) string {
	if folder, _, inFolder := strings.Cut(r.Name, "/"); inFolder && r.Resource == acl.KeyResource {
		return folder + "/"
	}
	return r.Name
}

// rightsOf returns the rights of a token with these rules.
func (r *Resolver) rightsOf(rules *acl.Authorizer, accessor string) acl.Rights {
	if r.cfg.Trial == nil || !r.options().DefaultAllow {
		return rules.Rights()
	}
	if accessor == wire.ACLTokenAnonymousID {
		accessor = "anonymous"
	}
	return acl.NewTrial(rules, func(missing acl.Right) { r.cfg.Trial.missing(accessor, missing) })
}
