package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/rpcclient"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// httpAgent is the agentClient for the HTTP API, of our agents and of Consul's.
type httpAgent struct {
	*api.Client
	http *http.Client // the one that api.Client uses
}

var _ agentClient = httpAgent{}

// Close implements agentClient. It does nothing: the connections end with the program.
func (a httpAgent) Close() error { return nil }

// Actors implements agentClient.
func (a httpAgent) Actors() ([]agentrpc.Actor, error) {
	var actors []messages.ActorInfo
	if _, err := a.Raw().Query("/v1/agent/actors", &actors, nil); err != nil {
		return nil, err
	}
	list := make([]agentrpc.Actor, len(actors))
	for i, info := range actors {
		list[i] = agentrpc.Actor{
			Name: info.Name, State: string(info.State), MailboxDepth: info.MailboxDepth, Handled: info.Handled, Restarts: info.Restarts,
			Since: unixNanos(info.Since), LastFailure: info.LastFailure, LastFailureAt: unixNanos(info.LastFailureAt),
			Purpose: info.Purpose, Served: info.Served, Parent: info.Parent, Busy: info.Busy, Message: info.Message,
		}
	}
	return list, nil
}

// ActorTree implements agentClient.
func (a httpAgent) ActorTree() ([]agentrpc.Actor, error) {
	a.http.Transport = flagTransport{a.http.Transport, "tree"}
	actors, err := a.Actors()
	if err == nil && !slices.ContainsFunc(actors, func(a agentrpc.Actor) bool { return a.Parent != "" }) {
		return nil, rpcclient.ErrUnsupported // the agent has ignored the parameter
	}
	return actors, err
}

// RestartActor implements agentClient.
func (a httpAgent) RestartActor(name string) error {
	_, err := a.Raw().Write("/v1/agent/actors/restart/"+name, nil, nil, nil)
	return unsupportedIfUnknown(err)
}

var errUnknownRoute = wire.NewError("Invalid URL path")

// unsupportedIfUnknown explains an agent's error for a route that it lacks.
func unsupportedIfUnknown(err error) error {
	if wire.Matches(err, errUnknownRoute) {
		return rpcclient.ErrUnsupported
	}
	return err
}

// Trace implements agentClient. The official client streams only the log, so a transport changes that request.
func (a httpAgent) Trace(ctx context.Context, q agentrpc.TraceRequest, line func(string)) error {
	a.http.Transport = traceTransport{a.http.Transport, q}
	return unsupportedIfUnknown(a.Monitor(ctx, "", "", q.JSON, line))
}

type traceTransport struct {
	http.RoundTripper
	agentrpc.TraceRequest
}

// RoundTrip implements http.RoundTripper.
func (t traceTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	q := r.URL.Query()
	q["actor"] = t.Actors
	q.Set("all", strconv.FormatBool(t.All))
	r.URL.Path, r.URL.RawQuery = strings.TrimSuffix(r.URL.Path, "monitor")+"actors/trace", q.Encode()
	return t.RoundTripper.RoundTrip(r)
}

// unixNanos returns t as Unix nanoseconds, and 0 for the zero time. timeOf is its inverse.
func unixNanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// ForceLeave implements agentClient.
func (a httpAgent) ForceLeave(f forceLeave) error {
	return a.Agent().ForceLeaveOptions(f.node, api.ForceLeaveOpts{Prune: f.prune, WAN: f.wan}, nil)
}

// Join implements agentClient. The API takes one address at a time.
func (a httpAgent) Join(addrs []string, wan bool) (n int, err error) {
	for _, addr := range addrs {
		if e := a.Agent().Join(addr, wan); e != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", addr, e))
		} else {
			n++
		}
	}
	return n, err
}

// Keyring implements agentClient.
func (a httpAgent) Keyring(q keyringQuery) (*agentrpc.KeyringResponse, error) {
	var change func(string, *api.WriteOptions) error
	switch q.command {
	case agentrpc.InstallKey:
		change = a.Operator().KeyringInstall
	case agentrpc.UseKey:
		change = a.Operator().KeyringUse
	case agentrpc.RemoveKey:
		change = a.Operator().KeyringRemove
	}
	if change != nil {
		return &agentrpc.KeyringResponse{}, change(q.key, &api.WriteOptions{RelayFactor: q.relayFactor})
	}
	list, err := a.Operator().KeyringList(&api.QueryOptions{RelayFactor: q.relayFactor, LocalOnly: q.local})
	if err != nil {
		return &agentrpc.KeyringResponse{}, err
	}
	return keyringResponse(list, q.primary), nil
}

// keyringResponse converts the HTTP API's answer to that of the RPC. With primary, it has
// only the keys that members encrypt with.
func keyringResponse(list []*api.KeyringResponse, primary bool) *agentrpc.KeyringResponse {
	response := &agentrpc.KeyringResponse{}
	for _, r := range list {
		pool, keys := "LAN", r.Keys
		if r.WAN {
			pool = "WAN"
		}
		if primary {
			keys = r.PrimaryKeys
		}
		response.Info = append(response.Info, agentrpc.KeyringInfo{Datacenter: r.Datacenter, Pool: pool, NumNodes: r.NumNodes})
		for key, count := range keys {
			response.Keys = append(response.Keys, agentrpc.KeyringEntry{Datacenter: r.Datacenter, Pool: pool, Key: key, Count: count})
		}
		for _, node := range slices.Sorted(maps.Keys(r.Messages)) {
			response.Messages = append(response.Messages, agentrpc.KeyringMessage{
				Datacenter: r.Datacenter, Pool: pool, Node: node, Message: r.Messages[node],
			})
		}
	}
	return response
}

// Leave implements agentClient. The official client has no option for force, so a
// transport of our own adds it to the request.
func (a httpAgent) Leave(force bool, progress func(agentrpc.LeaveRecord)) error {
	if force {
		a.http.Transport = flagTransport{a.http.Transport, "force"}
	}
	var steps []agentrpc.LeaveRecord
	_, err := a.Raw().Write("/v1/agent/leave", nil, &steps, nil)
	if err == io.EOF { //nolint:errorlint // the answer has no body, as that of Consul's agents
		return nil
	}
	for _, step := range steps {
		progress(step)
	}
	return err
}

// flagTransport adds a query parameter that the official client does not know to each request.
type flagTransport struct {
	http.RoundTripper
	name string
}

// RoundTrip implements http.RoundTripper.
func (f flagTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	cli.SetParameters(r, url.Values{f.name: {"1"}})
	return f.RoundTripper.RoundTrip(r)
}

// Members implements agentClient.
func (a httpAgent) Members(q membersQuery) ([]agentrpc.Member, error) {
	members, err := a.Agent().MembersOpts(api.MembersOpts{WAN: q.wan, Segment: api.AllSegments, Filter: q.filter})
	if err != nil {
		return nil, err
	}
	list := make([]agentrpc.Member, len(members))
	for i, m := range members {
		list[i] = agentrpc.Member{
			Name: m.Name, Addr: net.ParseIP(m.Addr), Port: m.Port, Tags: m.Tags, Status: string(messages.MemberStatusOf(m.Status)),
			ProtocolMin: m.ProtocolMin, ProtocolMax: m.ProtocolMax, ProtocolCur: m.ProtocolCur,
			DelegateMin: m.DelegateMin, DelegateMax: m.DelegateMax, DelegateCur: m.DelegateCur,
		}
	}
	return list, nil
}

// Monitor implements agentClient.
func (a httpAgent) Monitor(ctx context.Context, level, filter string, json bool, line func(string)) error {
	a.http.Transport = flagTransport{a.http.Transport, "reportstop"}
	if filter != "" {
		a.http.Transport = filteredTransport{a.http.Transport}
	}
	monitor := a.Agent().Monitor
	if json {
		monitor = a.Agent().MonitorJSON
	}
	lines, err := monitor(level, ctx.Done(), (&api.QueryOptions{Filter: filter}).WithContext(ctx))
	if errors.Is(err, rpcclient.ErrNoLogFilter) {
		return rpcclient.ErrNoLogFilter // without the URL
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	for {
		select {
		case text, more := <-lines:
			if !more || ctx.Err() != nil {
				return nil
			}
			if text == "" {
				return errors.New("the agent closed the connection; it has exited, or its HTTP listener was restarted, or the token is no longer valid")
			}
			if reason, failed := strings.CutPrefix(text, agentrpc.FailureNotice); failed {
				return errors.New(reason)
			}
			line(text)
		case <-ctx.Done():
			return nil
		}
	}
}

// filteredTransport rejects a log stream that the agent has not filtered.
type filteredTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (f filteredTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := f.RoundTripper.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusOK && response.Header.Get(agentrpc.FilteredHeader) == "" {
		response.Body.Close()
		return nil, rpcclient.ErrNoLogFilter
	}
	return response, err
}

// Reload implements agentClient.
func (a httpAgent) Reload() (*agentrpc.ReloadResponse, error) {
	var report agentrpc.ReloadResponse
	_, err := a.Raw().Write("/v1/agent/reload", nil, &report, nil)
	if err == io.EOF { //nolint:errorlint // the answer has no body; a broken connection is another error
		return nil, nil //nolint:nilnil // agents of Consul send no report
	}
	if err != nil {
		return nil, err
	}
	return &report, nil
}

// Stats implements agentClient.
func (a httpAgent) Stats() (map[string]map[string]string, error) {
	var self struct{ Stats map[string]any }
	if _, err := a.Raw().Query("/v1/agent/self", &self, nil); err != nil {
		return nil, err
	}
	stats := map[string]map[string]string{}
	for group, entry := range self.Stats {
		values, _ := entry.(map[string]any)
		stats[group] = make(map[string]string, len(values))
		for key, value := range values {
			stats[group][key] = fmt.Sprint(value)
		}
	}
	return stats, nil
}
