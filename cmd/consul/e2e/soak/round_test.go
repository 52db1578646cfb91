package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	xds "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// A request is a method, a path and an optional body. $n is the round's name. In creations, a variable comes first, which gets the
// new object's ID.
var (
	creations = []string{
		`policy PUT /v1/acl/policy {"Name": "$n", "Rules": "key_prefix \"$worker/$n\" { policy = \"write\" }"}`,
		`_ PUT /v1/acl/token {"AccessorID": "$accessor", "SecretID": "$secret", "Policies": [{"Name": "$n"}],
			"ServiceIdentities": [{"ServiceName": "$n"}]}`,
		`_ PUT /v1/catalog/register {"Node": "$n", "Address": "127.0.0.9", "Service": {"Service": "$n", "Tags": ["$n"], "Port": 1},
			"Check": {"Name": "$n", "ServiceID": "$n", "Status": "passing"}}`,
		`session PUT /v1/session/create {"Node": "$n", "NodeChecks": ["$n"], "TTL": "1h"}`,
		`_ PUT /v1/kv/$worker/$n?acquire=$session value`,
		`_ PUT /v1/config {"Kind": "service-resolver", "Name": "$n", "ConnectTimeout": "3s"}`,
		`_ PUT /v1/config {"Kind": "service-intentions", "Name": "$n", "Sources": [{"Name": "$n-caller", "Action": "allow"}]}`,
	}
	reads = []string{
		"GET /v1/kv/$worker/$n?index=1",
		"GET /v1/health/service/$n?index=1000000000&wait=5ms",
		"GET /v1/health/service/$n?cached",
		"GET /v1/health/service/consul", // the same read for every token
		"GET /v1/health/stream?service=$n&once",
		"GET /v1/catalog/node/$n?stale",
		"GET /v1/catalog/service/$n-missing",
		"GET /v1/discovery-chain/$n?cached",
		"GET /v1/discovery-chain/$n?cached&compile-dc=dc2", // two replies in each round fill the client's cache during the warm-up
		"GET /v1/connect/intentions/match?by=destination&name=$n",
	}
	deletions = []string{
		"DELETE /v1/config/service-intentions/$n",
		"DELETE /v1/config/service-resolver/$n",
		"PUT /v1/session/destroy/$session",
		"DELETE /v1/kv/$worker/?recurse", // leaves no tombstone for the key, which would grow the heap for the first 15 minutes
		`PUT /v1/catalog/deregister {"Node": "$n"}`,
		"DELETE /v1/acl/token/$accessor",
		"DELETE /v1/acl/policy/$policy",
	}
)

// sidecarEvery selects the rounds that also run a sidecar, which costs more than all other steps. It is odd, so both agents get some.
const sidecarEvery = 3

type agent struct {
	*agenttest.Agent
	http *http.Client
}

// request returns the body of a successful response.
func (a *agent) request(ctx context.Context, token, request string) ([]byte, error) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	req, err := http.NewRequestWithContext(ctx, method, "http://"+a.HTTPAddr+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Consul-Token", token)
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := a.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s at the %s: %s: %s", method, path, a.Name, resp.Status, reply)
	}
	return reply, err
}

// round is the life of one name at one agent.
type round struct {
	*cluster
	agent  *agent
	number int
	vars   map[string]string
	err    error // the first failure, after which the round does nothing
}

func (c *cluster) newRound(worker, number int) *round {
	return &round{cluster: c, agent: c.agents[number%len(c.agents)], number: number, vars: map[string]string{
		"n": fmt.Sprintf("name-%06d", number), "worker": fmt.Sprint(worker), "port": fmt.Sprint(2000 + number),
		"accessor": fmt.Sprintf("aaaaaaaa-0000-0000-0000-%012d", number), "secret": fmt.Sprintf("bbbbbbbb-0000-0000-0000-%012d", number),
	}}
}

func (r *round) expand(text string) string {
	return os.Expand(text, func(name string) string { return r.vars[name] })
}

// send returns the body of the last response.
func (r *round) send(token string, requests ...string) (body []byte) {
	for _, request := range requests {
		if r.err == nil {
			body, r.err = r.agent.request(r.Context(), token, r.expand(request))
		}
	}
	return body
}

func (r *round) run() error {
	for _, creation := range creations {
		variable, request, _ := strings.Cut(creation, " ")
		var created struct{ ID string }
		if body := r.send(r.token, request); r.err == nil && variable != "_" {
			r.err = json.Unmarshal(body, &created)
			r.vars[variable] = created.ID
		}
	}
	r.send(r.vars["secret"], reads...)
	r.resolve("$n.service.consul.", "$n.node.consul.", "$n-missing.service.consul.")
	if r.number%sidecarEvery == 0 {
		r.runSidecar()
	}
	r.send(r.token, deletions...)
	return r.err
}

// resolve accepts NXDOMAIN for every name, because the client agent's replica may lag.
func (r *round) resolve(names ...string) {
	client := &dns.Client{Timeout: agenttest.Patience}
	for _, name := range names {
		if r.err == nil {
			_, _, r.err = client.Exchange(new(dns.Msg).SetQuestion(r.expand(name), dns.TypeA), r.agent.DNSAddr)
		}
	}
}

func (r *round) runSidecar() {
	r.send(r.token, `PUT /v1/agent/service/register {"Name": "$n", "Port": $port, "Check": {"TTL": "1h"}, "Connect": {"SidecarService": {
		"Check": {"TTL": "1h"}, "Proxy": {"Upstreams": [{"DestinationName": "$n-upstream", "LocalBindPort": 3$worker}]}}}}`)
	r.send(r.vars["secret"], "PUT /v1/agent/check/pass/service:$n", "GET /v1/agent/connect/ca/leaf/$n")
	if r.err == nil {
		r.err = r.fetchClusters()
	}
	r.send(r.token, "PUT /v1/agent/service/deregister/$n")
}

// fetchClusters connects as the sidecar's Envoy, and waits for its first configuration.
func (r *round) fetchClusters() error {
	conn, err := grpc.NewClient(r.agent.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(r.Context(), "x-consul-token", r.vars["secret"]), agenttest.Patience)
	defer cancel()
	stream, err := xds.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err == nil {
		err = stream.Send(&xds.DeltaDiscoveryRequest{Node: &corev3.Node{Id: r.expand("$n-sidecar-proxy")}, TypeUrl: meshtest.ClusterType})
	}
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}
