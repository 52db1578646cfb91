package supervisor

import (
	"context"
	"fmt"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// readEverything are the rules of a token before it is revoked.
const readEverything = `acl = "write" operator = "write"
	agent_prefix "" { policy = "read" }  service_prefix "" { policy = "write" }  node_prefix "" { policy = "read" }  key_prefix "" { policy = "write" }
	session_prefix "" { policy = "write" }  query_prefix "" { policy = "read" }  event_prefix "" { policy = "read" }`

// openRequests waits for the requests that a token has open.
type openRequests struct {
	t       *testing.T
	ctx     context.Context
	token   string
	marker  string // is written to the victim's data after the token was revoked
	running sync.WaitGroup
	count   int
}

func newOpenRequests(t *testing.T, token, marker string, timeout time.Duration) *openRequests {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	o := &openRequests{t: t, ctx: ctx, token: token, marker: marker}
	t.Cleanup(func() { cancel(); o.running.Wait() })
	return o
}

// start runs a request that has to end when its token is revoked, without showing newer data.
func (o *openRequests) start(what string, run func() string) {
	o.count++
	o.running.Go(func() {
		switch text := run(); {
		case hasMarker(text, o.marker):
			o.t.Errorf("%s shows data that was written after its token was revoked", what)
		case o.ctx.Err() != nil:
			o.t.Errorf("%s stays open after its token was revoked", what)
		}
	})
}

// checkRevoked opens every blocking query and every stream, revokes their token, and then changes the victim's data.
func (c *matrixCluster) checkRevoked(t *testing.T, rows []matrixRow) {
	for round, how := range []string{"narrowed", "deleted"} {
		t.Run(how, func(t *testing.T) {
			token := c.newToken(t, readEverything)
			queries := newOpenRequests(t, token.secret, "zq9-"+how, 3*patience) // the first ones stay open while hundreds more start
			for _, row := range rows {
				if row.expect == "reads" {
					c.startBlockingQueries(queries, row)
				}
			}
			streams := newOpenRequests(t, token.secret, queries.marker, patience)
			c.startStreams(streams, how == "deleted")
			if how == "deleted" {
				c.must(t, c.server, "DELETE /v1/acl/token/"+token.accessor, "")
			} else {
				c.setRules(t, token, prefixWithDeny)
			}
			for _, s := range []*site{c.client, c.remote} { // they cache a token for a second
				s.await("the token to be revoked", func() bool { return c.sendHTTP(t.Context(), s, "GET /v1/agent/self", "", token.secret).denied })
			}
			c.changeEverything(t, queries.marker, round)
			queries.running.Wait()
			streams.running.Wait()
			for _, s := range []*site{c.server, c.client} {
				c.must(t, s, "PUT /v1/agent/token/default", `{}`)
			}
			count := queries.count + streams.count
			if t.Logf("%d open requests", count); count < 200 {
				t.Error("too few requests were open, so this test shows little")
			}
		})
	}
}

// startBlockingQueries starts a row as a blocking query at each place.
func (c *matrixCluster) startBlockingQueries(open *openRequests, row matrixRow) {
	protocol, name := row.protocol()
	for _, place := range c.placesFor(row) {
		what := fmt.Sprint(row, " at ", place.name)
		switch {
		case protocol == "HTTP" && strings.HasPrefix(name, "GET "):
			request := withQuery(name+c.expand(row.rest, false), place.query)
			first := c.sendHTTP(open.ctx, place.agent, request, "", open.token)
			index, hash := first.header.Get("X-Consul-Index"), first.header.Get("X-Consul-ContentHash")
			if first.denied {
				open.t.Errorf("%s is denied before its token is revoked: %s", what, first.text)
			}
			if index+hash == "" {
				continue
			}
			sent := make(chan struct{})
			wasSent := sync.OnceFunc(func() { close(sent) })
			ctx := httptrace.WithClientTrace(open.ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { wasSent() }})
			open.start(what, func() string {
				defer wasSent()
				return c.sendHTTP(ctx, place.agent, withQuery(request, "index="+index+"&hash="+hash), "", open.token).text
			})
			<-sent
		case protocol == "RPC":
			args, ok := rpcArgs(open.t, name, open.token, c.expand(row.body, false)).(wire.Read)
			var reply struct{ Index uint64 }
			if !ok || c.pool.Call(open.ctx, place.agent.at("serverrpc"), name, args, &reply) != nil || reply.Index == 0 {
				continue
			}
			args.Options().MinQueryIndex = reply.Index
			open.start(what, func() string { return c.sendRPC(open.ctx, place.agent, name, args).text })
		}
	}
}

// startStreams opens each kind of stream, and waits for its first message.
func (c *matrixCluster) startStreams(open *openRequests, tokenIsDeleted bool) {
	streams := []matrixRow{
		{entry: "GET /v1/agent/monitor"}, {entry: "GET /v1/agent/metrics/stream"}, {entry: "GET /ui/dc1/agent/log/text"},
		{entry: "COMMAND monitor", body: `{"LogLevel":"info"}`}, {entry: "GET /v1/agent/actors/trace"},
		{entry: "GRPC DeltaAggregatedResources", rest: "victim-local-proxy"}, {entry: "GRPC DeltaAggregatedResources", rest: "victim-proxy", body: "victim-node"},
		{entry: "GRPC " + proxy.WatchMethod, rest: "victim-local-proxy"}, {entry: "GRPC " + proxy.WatchMethod, rest: "victim-proxy", body: "victim-node"},
		{entry: "CALL Subscribe", rest: "victim"}, {entry: "GET /v1/health/stream"},
	}
	if tokenIsDeleted { // any token may watch these
		streams = append(streams, matrixRow{entry: "GRPC WatchRoots"}, matrixRow{entry: "GRPC WatchServers"})
	}
	for _, row := range streams {
		for _, place := range c.placesFor(row) {
			if strings.HasPrefix(row.entry, "GET ") && place.query != "" {
				continue
			}
			what, next := fmt.Sprint(row, " at ", place.name), c.openStream(open.ctx, open.t, row, place.agent, open.token)
			if first := responseOf(next()); first.failed {
				open.t.Errorf("%s fails before its token is revoked: %s", what, first.text)
			}
			// A subscription continues with what its token may still read. It removes the victim's instances, and then has an event without a marker.
			isFiltered := row.entry == "CALL Subscribe" && !tokenIsDeleted
			// So does a health stream, which is read up to the last catalog write of changeEverything.
			isHealth := row.entry == "GET /v1/health/stream" && !tokenIsDeleted
			open.start(what, func() string {
				var all strings.Builder
				for {
					text, err := next()
					if all.WriteString(text); err != nil || hasMarker(text, open.marker) || isFiltered && strings.Contains(text, "victim-1") && !strings.Contains(text, "zq") {
						return all.String()
					}
					if isHealth && strings.Contains(all.String(), `"Node":"server-0"`) {
						return all.String()
					}
				}
			})
		}
	}
}

// changeEverything writes a new marker to all of the victim's data, and gives each stream something to send.
func (c *matrixCluster) changeEverything(t *testing.T, marker string, round int) {
	c.values["catalog"], c.values["private"] = marker, marker
	for _, s := range []*site{c.server, c.client} { // the first change of a local service must not be its removal
		c.must(t, s, "PUT /v1/agent/service/register", `{"ID":"victim-local","Name":"victim",`+victimService+`}`)
		c.manage(t, s, "GET /v1/agent/service/"+marker+"?wait=evil", "") // the error is logged
	}
	clear(c.stored)
	c.restoreVictim(t)
	c.must(t, c.server, "PUT /v1/event/fire/victim", marker)
	c.must(t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(`{"Node":"server-%d","Address":"127.0.0.6","Service":{"Service":"consul"}}`, round))
	c.must(t, c.server, "PUT /v1/connect/ca/configuration", fmt.Sprintf(`{"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":%d}}`, []int{384, 256}[round]))
}

// checkMembers reads the members with a token that may read the agent, but not one of the nodes.
func (c *matrixCluster) checkMembers(t *testing.T) {
	token := c.newToken(t, `agent_prefix "" { policy = "read" } node_prefix "" { policy = "read" } node "client" { policy = "deny" }`).secret
	for _, row := range []matrixRow{{entry: "COMMAND members-lan"}, {entry: "GET /v1/agent/members"}} {
		for token, visible := range map[string]bool{token: false, matrixManager: true} {
			got := c.send(t, row, matrixPlace{agent: c.server}, matrixCaller{token: token})
			if strings.Contains(got.text, c.client.cfg.Node.ID) != visible || !strings.Contains(got.text, c.server.cfg.Node.ID) {
				t.Errorf("%s: the client agent should be visible: %v; got %q", row, visible, got.text)
			}
		}
	}
}
