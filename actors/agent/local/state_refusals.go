package local

import (
	"cmp"
	"errors"
	"maps"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/wire"
)

// refusals has the writes that the ACLs refuse, by their subject. It is immutable.
type refusals map[string]refusal

// refusal is a write that the ACLs have refused.
type refusal struct {
	service, check string // the ID of what is not in the catalog; both empty for the node and for deregistrations
	reason         string
}

func (r refusals) hasNode() bool { return r[nodeSubject].reason != "" }

// after returns the refusals after a sync, and which of them are new. complete is false if the sync
// ended before it had made all writes.
func (r refusals) after(done []outcome, complete bool) (next refusals, news []outcome) {
	next = refusals{}
	if !complete {
		maps.Copy(next, r)
	}
	for _, o := range done {
		if o.write.byAgent {
			continue
		}
		delete(next, o.write.subject)
		if o.err == nil || !wire.IsDenied(o.err) && !overQuota(o.err) {
			continue
		}
		one := refusal{reason: refusalReason(o.err)}
		switch {
		case o.write.service != nil:
			one.service = o.write.service.def.ID
		case len(o.write.checks) > 0:
			one.check = o.write.checks[0].def.CheckID
		}
		next[o.write.subject] = one
		if r[o.write.subject] != one {
			news = append(news, o)
		}
	}
	return next, news
}

var tokenGone = "the token that it was registered with does not exist: " + wire.ErrACLNotFound.Error()

// refusalReason returns the error of the server in the words of the operator. Such an error names the
// accessor of the token, and never its secret.
func refusalReason(err error) string {
	if errors.Is(err, wire.ErrACLNotFound) {
		return tokenGone
	}
	return cmp.Or(quota.Rejection(err), wire.TextFrom(err, wire.ErrPermissionDenied))
}

// byID returns the reasons by the IDs of services and of checks, for the view.
func (r refusals) byID() (services, checks map[string]string) {
	if len(r) == 0 {
		return nil, nil
	}
	services, checks = map[string]string{}, map[string]string{}
	for _, one := range r {
		switch {
		case one.service != "":
			services[one.service] = one.reason
		case one.check != "":
			checks[one.check] = one.reason
		}
	}
	return services, checks
}

// refusalShare is the part of the time between two syncs after which refused writes are repeated: 5 s,
// and more in large clusters. A token or a policy that was corrected then counts soon.
const refusalShare = 12

// refusedDelay returns the time until refused writes are repeated, after so many syncs in a row with
// refusals. If each sync rewrites all services, the delay grows to the full interval.
func refusedDelay(times, members int, rewrites bool) time.Duration {
	if rewrites {
		return backoff.Delay(times, minRetryDelay, syncIntervalFor(members))
	}
	return min(retryDelay(times), syncIntervalFor(members)/refusalShare)
}
