package agent

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cloud/discover"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

const (
	// cloudInterval is the minimum time between two queries of a cloud provider, which limits their rate.
	cloudInterval = 15 * time.Second
	// resolveTimeout limits the DNS lookups, so that they leave time to try the servers that are known by address.
	resolveTimeout = 2 * time.Second
)

// seeds finds the hosts in retry_join and start_join. A secure agent needs them to get its credentials, before it can gossip.
type seeds struct {
	agents atomic.Pointer[messages.RetryJoin]
	cloud  atomic.Pointer[cloudResult]
}

type cloudResult struct {
	addresses []string
	err       error
	expires   time.Time
}

func newSeeds(rt *config.Runtime) *seeds {
	s := new(seeds)
	s.use(rt)
	return s
}

func (s *seeds) use(rt *config.Runtime) {
	s.agents.Store(new(discover.Agents(slices.Concat(rt.RetryJoin, rt.LAN.Join))))
	s.cloud.Store(new(cloudResult))
}

// hosts returns IP addresses, because one name may stand for both old and new servers. An error does not mean that there are none.
func (s *seeds) hosts(ctx context.Context) ([]string, error) {
	agents, cloud := s.agents.Load(), s.cloud.Load()
	if time.Now().After(cloud.expires) {
		found, err := findAll(ctx, agents.Sources)
		cloud = &cloudResult{found, err, time.Now().Add(cloudInterval)}
		s.cloud.Store(cloud)
	}
	hosts, err := resolveHosts(ctx, slices.Concat(agents.Addresses, cloud.addresses))
	return hosts, cmp.Or(cloud.err, err)
}

// resolveHosts returns the IP addresses of all entries that it can resolve.
func resolveHosts(ctx context.Context, entries []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	resolved, errs := make([][]string, len(entries)), make([]error, len(entries))
	var lookups sync.WaitGroup
	for i, entry := range entries {
		lookups.Go(func() { resolved[i], errs[i] = resolveHost(ctx, entry) })
	}
	lookups.Wait()
	return slices.Concat(resolved...), cmp.Or(errs...)
}

// resolveHost returns the IP addresses for [NODE/]HOST[:PORT].
func resolveHost(ctx context.Context, entry string) ([]string, error) {
	entry = entry[strings.LastIndex(entry, "/")+1:]
	host, _, err := net.SplitHostPort(entry)
	if err != nil {
		host = strings.Trim(entry, "[]")
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("cannot resolve %s", host) // the resolver's text changes with each attempt
	}
	return ips, nil
}

// findAll returns the addresses from all sources that respond.
func findAll(ctx context.Context, sources []messages.AgentSource) (addresses []string, err error) {
	for _, source := range sources {
		more, failed := source.Find(ctx)
		if failed != nil {
			err = fmt.Errorf("%s: %w", source.Name, failed)
		}
		addresses = append(addresses, more...)
	}
	return addresses, err
}
