package replication

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// subject is a kind of data that is copied. The value names it in the log.
type subject string

const (
	configEntries subject = "config entries"
	policies      subject = "policies"
	roles         subject = "roles"
	tokens        subject = "tokens"
)

// metric returns the name of the subject in Consul's metrics.
func (s subject) metric() string {
	if s == configEntries {
		return "config-entries"
	}
	return "acl-" + string(s)
}

// errNoToken is the reason why no ACLs are copied.
var errNoToken = errors.New("this server has no replication token")

// outcome is the result of one attempt to copy a subject.
type outcome struct {
	subject subject
	index   uint64 // in the primary datacenter, up to which everything is copied
	err     error
	quiet   bool // the error is logged for another subject
}

// unreachable reports whether the primary datacenter did not answer.
func unreachable(err error) bool {
	return errors.Is(err, wire.ErrNoDCPath) || errors.Is(err, wire.ErrDCNotAvailable)
}

// progress is how far this datacenter has copied the data of the primary one.
type progress struct {
	status   wire.ACLReplicationStatus
	subjects []subject          // that are to be copied
	last     map[subject]string // how the last attempt has ended
}

// The ends of an attempt. Any other is the text of the error.
const (
	copied  = "copied"
	noToken = "no token"
	noReply = "no reply"
)

func (o outcome) end() string {
	switch {
	case o.err == nil:
		return copied
	case errors.Is(o.err, errNoToken):
		return noToken
	case unreachable(o.err):
		return noReply
	default:
		return o.err.Error()
	}
}

// newProgress returns the state before the first attempt. Without access control, only config entries
// are copied, and the status stays empty.
func newProgress(primary string, withACL, withTokens bool) *progress {
	p := &progress{subjects: []subject{configEntries}, last: map[subject]string{}}
	if withACL {
		p.subjects = append(p.subjects, policies, roles)
		p.status = wire.ACLReplicationStatus{Enabled: true, Running: true, SourceDatacenter: primary, ReplicationType: "policies"}
	}
	if withACL && withTokens {
		p.subjects = append(p.subjects, tokens)
		p.status.ReplicationType = "tokens"
	}
	return p
}

// note records an outcome. It returns a line for the log if the state has changed.
func (p *progress) note(o outcome, primary string, now time.Time) (line string) {
	end := o.end()
	if p.last[o.subject] != end && !o.quiet {
		line = p.line(o, end, primary)
	}
	p.last[o.subject] = end
	if o.subject == configEntries || end == noToken {
		return line
	}
	now = now.Round(time.Second).UTC()
	if o.err != nil {
		p.status.LastError, p.status.LastErrorMessage = now, fmt.Sprintf("could not replicate the %s: %v", o.subject, o.err)
		return line
	}
	p.status.LastSuccess = now
	switch o.subject {
	case policies:
		p.status.ReplicatedIndex = o.index
	case roles:
		p.status.ReplicatedRoleIndex = o.index
	case tokens:
		p.status.ReplicatedTokenIndex = o.index
	}
	return line
}

// line returns the line for an outcome that is another one than last time. There is one line when all
// subjects are copied, and one when the primary datacenter does not answer.
func (p *progress) line(o outcome, end, primary string) string {
	switch end {
	case copied:
		names := make([]string, len(p.subjects))
		for i, s := range p.subjects {
			if s != o.subject && p.last[s] != copied {
				return ""
			}
			names[i] = string(s)
		}
		return fmt.Sprintf("replicated from the primary datacenter %s: %s", primary, strings.Join(names, ", "))
	case noToken:
		return fmt.Sprintf("ACLs are not replicated from the primary datacenter %s: %v; set acl.tokens.replication, or call `consul acl set-agent-token replication SECRET`", primary, errNoToken)
	case noReply:
		for _, other := range p.last {
			if other == noReply {
				return ""
			}
		}
		return fmt.Sprintf("the primary datacenter %s cannot be reached, so replication is paused; retrying", primary)
	default:
		return fmt.Sprintf("could not replicate the %s from the primary datacenter %s; retrying", o.subject, primary)
	}
}

// conditions reports the first subject whose last attempt failed. Running without a replication token is a supported setup.
func (p *progress) conditions(primary string) []statusrpc.Condition {
	for _, s := range p.subjects {
		switch end := p.last[s]; end {
		case "", copied, noToken:
		case noReply:
			return []statusrpc.Condition{{Cause: condition.ReplicationFailing, Detail: primary + " cannot be reached"}}
		default:
			return []statusrpc.Condition{{Cause: condition.ReplicationFailing, Detail: string(s) + ": " + end}}
		}
	}
	return nil
}

// The wait after a failed attempt, which doubles with each failure in a row.
const (
	firstRetry = time.Second
	lastRetry  = 8 * time.Second
)

// retryAfter returns the wait after so many failures in a row, the last of them with err. It does not grow
// while the primary datacenter is unknown: the WAN pool may find it at any time, and asking costs nothing.
func retryAfter(failures int, err error) time.Duration {
	if errors.Is(err, wire.ErrNoDCPath) {
		return firstRetry
	}
	return backoff.Delay(failures, firstRetry, lastRetry)
}
