// Package discover asks cloud providers for the addresses of agents, for retry_join. It speaks the few requests that this
// takes itself: the providers' service clients would double the size of the program.
package discover

import (
	"context"
	"errors"
	"time"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

// maxAnswer is how large one answer of a provider may be, in bytes.
const maxAnswer = 64 << 20

// lookupTimeout limits one lookup, including its login, retries and pages.
const lookupTimeout = 20 * time.Second

// finders return the addresses that a query asks for, one function for each provider.
var finders = map[string]func(context.Context, map[string]string) ([]string, error){
	"aws":   findInstances,
	"azure": findAzure,
	"gce":   findGCE,
	"k8s":   findPods,
}

// Agents separates entries of retry_join into addresses and sources of addresses.
func Agents(entries []string) (agents messages.RetryJoin) {
	for _, entry := range entries {
		query, err := config.ParseCloudQuery(entry)
		if err != nil || query == nil { // an error has been reported when the configuration was read
			agents.Addresses = append(agents.Addresses, entry)
			continue
		}
		agents.Sources = append(agents.Sources, messages.AgentSource{
			Name: query.String(),
			Find: func(ctx context.Context) ([]string, error) {
				ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
				defer cancel()
				return finders[query.Provider](ctx, query.Arguments)
			},
		})
	}
	return agents
}

// errNone is the reason of a provider that knows the agents but none that can be joined.
var errNone = errors.New("none of the discovered instances is running and ready")
