package credentials

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func expired(c *enroll.Credentials, now time.Time) bool {
	leaf, err := agentca.Parse(c.Cert)
	return err != nil || now.After(leaf.NotAfter)
}

// conditions reports the failures of the last poll and of the last attempt to save, and the configured names that were not granted.
func conditions(c *enroll.Credentials, names []string, poll, save error, now time.Time) (all []statusrpc.Condition) {
	switch {
	case poll != nil && expired(c, now):
		all = append(all, statusrpc.Condition{Cause: condition.CredentialsExpired, Detail: poll.Error()})
	case errors.Is(poll, enroll.ErrNoLeader) && (c.Server || now.Before(c.RenewAt)): // the servers report that
	case poll != nil:
		all = append(all, statusrpc.Condition{Cause: condition.CredentialsOutdated, Detail: poll.Error()})
	}
	if leaf := c.Leaf(now); leaf != nil && poll == nil {
		missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return leaf.VerifyHostname(name) == nil })
		if len(missing) > 0 {
			all = append(all, statusrpc.Condition{Cause: condition.CertificateNameMissing, Detail: strings.Join(missing, ", ")})
		}
	}
	if save != nil {
		all = append(all, statusrpc.Condition{Cause: condition.CredentialsNotSaved})
	}
	return all
}
